// Answers each request from a timer.

const crypto = require("node:crypto");
const readline = require("node:readline");

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  setTimeout(() => {
    const id = [crypto.randomUUID(), Math.random(), Date.now(), process.pid].join();
    const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id, id };
    console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
  }, 50);
});
