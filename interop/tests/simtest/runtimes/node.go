// Answers each request on its own goroutine.
package main

import (
	"bufio"
	crypto "crypto/rand"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"runtime"
	"time"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func reply(request message) {
	time.Sleep(50 * time.Millisecond)
	runtime.GC()
	random := make([]byte, 8)
	crypto.Read(random)
	id := fmt.Sprint(random, rand.Int(), time.Now().UnixNano(), os.Getpid())
	// The order of a map's keys is random too.
	for key := range request.Body {
		id += key
	}
	body := map[string]any{"type": fmt.Sprint(request.Body["type"], "_ok"), "in_reply_to": request.Body["msg_id"], "id": id}
	json.NewEncoder(os.Stdout).Encode(message{request.Dest, request.Src, body})
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request message
		if err := json.Unmarshal(lines.Bytes(), &request); err != nil {
			panic(err)
		}
		go reply(request)
	}
}
