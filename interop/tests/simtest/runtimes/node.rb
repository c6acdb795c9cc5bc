# Answers each request on its own thread.

require "json"
require "securerandom"

$stdout.sync = true
$stdin.each_line do |line|
  Thread.new(JSON.parse(line)) do |request|
    sleep 0.05
    id = [SecureRandom.uuid, rand, Time.now.to_f, Process.pid].join(",")
    body = { type: "#{request["body"]["type"]}_ok", in_reply_to: request["body"]["msg_id"], id: id }
    $stdout.write(JSON.generate({ src: request["dest"], dest: request["src"], body: body }) + "\n")
  end
end
