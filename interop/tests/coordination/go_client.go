// Exercises a ZooKeeper server with github.com/samuel/go-zookeeper. The output is the same for every correct
// server. After printing "restart the server", the program waits for a line on stdin.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/samuel/go-zookeeper/zk"
)

const eventTimeout = 60 * time.Second

var (
	address string
	open    = zk.WorldACL(zk.PermAll)
	// While this is set, dialUnlessBlocked fails, which keeps the client disconnected.
	blocked atomic.Bool
)

func main() {
	address = os.Args[1]
	client, other := connectBy(dialUnlessBlocked), connect()
	createModes(client, other)
	versions(client)
	transactions(client)
	watches(client, other)
	accessControl(other)
	lock()
	restart(client, other)
	client.Close()
	other.Close()
	last := connect()
	defer last.Close()
	left, _, err := last.Children("/kinds")
	check(err)
	sort.Strings(left)
	printLine("left by closed sessions:", left)
}

func connect() *zk.Conn {
	return connectBy(net.DialTimeout)
}

func connectBy(dial zk.Dialer) *zk.Conn {
	logger := zk.WithLogger(log.New(os.Stderr, "", 0))
	servers := []string{address}
	client, events, err := zk.Connect(servers, 40*time.Second, zk.WithDialer(dial), logger, zk.WithLogInfo(false))
	check(err)
	for next(events).State != zk.StateHasSession {
	}
	return client
}

func dialUnlessBlocked(network, address string, timeout time.Duration) (net.Conn, error) {
	if blocked.Load() {
		return nil, errors.New("the test has blocked this connection")
	}
	return net.DialTimeout(network, address, timeout)
}

// awaitReconnect waits until the client has reconnected. Until then, its requests fail.
func awaitReconnect(client *zk.Conn) {
	for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		_, err := client.Sync("/")
		if err == nil {
			return
		}
		if time.Since(begun) > eventTimeout {
			log.Panic(err)
		}
	}
}

func createModes(client, other *zk.Conn) {
	create(client, "/kinds", 0)
	for _, flags := range []int32{0, zk.FlagEphemeral, zk.FlagSequence, zk.FlagEphemeral | zk.FlagSequence} {
		path := create(client, fmt.Sprintf("/kinds/%d-", flags), flags)
		data, stat, err := other.Get(path)
		check(err)
		printLine(path, string(data), "of this session:", stat.EphemeralOwner == client.SessionID(), "of none:", stat.EphemeralOwner == 0)
	}
	guarded, err := client.CreateProtectedEphemeralSequential("/kinds/guarded-", nil, open)
	check(err)
	printLine("protected:", strings.HasPrefix(guarded, "/kinds/_c_"), guarded[strings.Index(guarded, "guarded"):])
	_, err = client.Create("/kinds/1-/child", nil, 0, open)
	printLine("child of an ephemeral node:", err)
	_, err = other.Create("/kinds/0-", nil, 0, open)
	printLine("duplicate name:", err)
	_, err = other.Create("/missing/child", nil, 0, open)
	printLine("missing parent:", err)
	printLine("parent with children:", client.Delete("/kinds", -1))
	_, stat, err := client.Exists("/kinds")
	check(err)
	printLine("children:", stat.NumChildren, "cversion:", stat.Cversion)
}

func versions(client *zk.Conn) {
	create(client, "/counter", 0)
	stat, err := client.Set("/counter", []byte("1"), 0)
	check(err)
	printLine("version after a change:", stat.Version)
	_, err = client.Set("/counter", []byte("2"), 0)
	printLine("change with a stale version:", err)
	printLine("deletion with a stale version:", client.Delete("/counter", 0))
	printLine("counter:", read(client, "/counter"))
}

func transactions(client *zk.Conn) {
	operations := []interface{}{
		&zk.CreateRequest{Path: "/kinds/0-/n-", Acl: open, Flags: zk.FlagSequence},
		&zk.SetDataRequest{Path: "/counter", Data: []byte("5"), Version: -1},
		&zk.CheckVersionRequest{Path: "/counter", Version: 2},
		&zk.DeleteRequest{Path: "/kinds/0-/n-0000000000", Version: -1},
	}
	results, err := client.Multi(operations...)
	check(err)
	printLine("transaction:", results[0].String, "version", results[1].Stat.Version)
	before := modified(client, "/counter")
	_, err = client.Multi(operations...)
	printLine("failed transaction:", err)
	children, _, err := client.Children("/kinds/0-")
	check(err)
	printLine("it changed nothing:", modified(client, "/counter") == before, children)
}

func watches(client, other *zk.Conn) {
	_, _, watch, err := client.ExistsW("/watched")
	check(err)
	create(other, "/watched", 0)
	printLine("watch of a missing node:", nextEvent(watch))
	_, _, watch, err = client.GetW("/watched")
	check(err)
	_, err = other.Set("/watched", []byte("new"), -1)
	check(err)
	printLine("watch of data:", nextEvent(watch))
	_, _, watch, err = client.ChildrenW("/watched")
	check(err)
	_, _, gone, err := client.GetW("/watched/child")
	printLine("watch of the data of a missing node:", err, gone == nil)
	create(other, "/watched/child", 0)
	printLine("watch of children:", nextEvent(watch))
	_, _, gone, err = client.GetW("/watched/child")
	check(err)
	check(other.Delete("/watched/child", -1))
	printLine("watch of a deleted node:", nextEvent(gone))
}

func accessControl(other *zk.Conn) {
	ada := connect()
	defer ada.Close()
	check(ada.AddAuth("digest", []byte("ada:secret")))
	_, err := ada.Create("/private", []byte("hers"), 0, zk.AuthACL(zk.PermAll))
	check(err)
	acl, _, err := ada.GetACL("/private")
	check(err)
	printLine("owner:", read(ada, "/private"), acl)
	_, _, err = other.Get("/private")
	printLine("another user:", err)
	_, err = other.Create("/bad", nil, 0, nil)
	printLine("no access control list:", err)
}

// lock has three clients increment a counter without version checks, so only the lock prevents lost updates.
func lock() {
	var holders, maxHolders int32
	var clients sync.WaitGroup
	for number := 0; number < 3; number++ {
		clients.Add(1)
		go func() {
			defer clients.Done()
			client := connect()
			defer client.Close()
			lock := zk.NewLock(client, "/locks/counter", open)
			for round := 0; round < 20; round++ {
				check(lock.Lock())
				if now := atomic.AddInt32(&holders, 1); now > atomic.LoadInt32(&maxHolders) {
					atomic.StoreInt32(&maxHolders, now)
				}
				count, err := strconv.Atoi(read(client, "/counter"))
				check(err)
				_, err = client.Set("/counter", []byte(strconv.Itoa(count+1)), -1)
				check(err)
				atomic.AddInt32(&holders, -1)
				check(lock.Unlock())
			}
		}()
	}
	clients.Wait()
	client := connect()
	defer client.Close()
	printLine("lock: counted from 5 to", read(client, "/counter"), "holders at once:", maxHolders)
}

// restart has the server killed while one client holds a lock and watches nodes. The nodes change before
// that client reconnects.
func restart(client, other *zk.Conn) {
	held := zk.NewLock(client, "/locks/counter", open)
	check(held.Lock())
	_, _, data, err := client.GetW("/counter")
	check(err)
	_, _, missing, err := client.ExistsW("/later")
	check(err)
	_, _, children, err := client.ChildrenW("/watched")
	check(err)
	_, _, unchanged, err := client.GetW("/kinds")
	check(err)
	session := client.SessionID()
	blocked.Store(true)
	printLine("restart the server")
	_, err = bufio.NewReader(os.Stdin).ReadString('\n')
	check(err)
	awaitReconnect(other)
	_, err = other.Set("/counter", []byte("66"), -1)
	check(err)
	create(other, "/later", 0)
	create(other, "/watched/child", 0)
	blocked.Store(false)
	awaitReconnect(client)
	printLine("the same session:", client.SessionID() == session)
	there, _, err := client.Exists("/kinds/1-")
	check(err)
	printLine("its ephemeral node is there:", there)
	printLine("missed change of data:", nextEvent(data))
	printLine("missed creation:", nextEvent(missing))
	printLine("missed change of children:", nextEvent(children))
	_, err = other.Set("/kinds", nil, -1)
	check(err)
	printLine("change after that:", nextEvent(unchanged))
	acquired := make(chan zk.Event, 1)
	go func() {
		check(zk.NewLock(other, "/locks/counter", open).Lock())
		acquired <- zk.Event{}
	}()
	for waiting := 0; waiting < 2; time.Sleep(10 * time.Millisecond) {
		queue, _, err := client.Children("/locks/counter")
		check(err)
		waiting = len(queue)
	}
	printLine("locks before the release:", len(acquired))
	check(held.Unlock())
	next(acquired)
	printLine("the next client has the lock")
	printLine("next name:", create(client, "/kinds/n-", zk.FlagSequence))
}

func create(client *zk.Conn, path string, flags int32) string {
	path, err := client.Create(path, []byte("data"), flags, open)
	check(err)
	return path
}

func read(client *zk.Conn, path string) string {
	data, _, err := client.Get(path)
	check(err)
	return string(data)
}

func modified(client *zk.Conn, path string) int64 {
	_, stat, err := client.Exists(path)
	check(err)
	return stat.Mzxid
}

func nextEvent(watch <-chan zk.Event) string {
	event := next(watch)
	check(event.Err)
	return event.Type.String() + " " + event.Path
}

func next(events <-chan zk.Event) zk.Event {
	select {
	case event := <-events:
		return event
	case <-time.After(eventTimeout):
		log.Panicf("no event within %v", eventTimeout)
		return zk.Event{}
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func printLine(values ...interface{}) {
	fmt.Println(values...)
}
