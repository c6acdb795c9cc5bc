import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.CuratorWatcher;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.OpResult.ErrorResult;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/**
 * Exercises a ZooKeeper server with Apache Curator. The output is the same for every correct server.
 * After printing "restart the server", it waits for a line on stdin.
 */
public final class CuratorClient {
    private static final int TIMEOUT_S = 60;
    private static String address;

    public static void main(String[] arguments) throws Exception {
        address = arguments[0];
        try (CuratorFramework client = connect(); CuratorFramework other = connect()) {
            createModes(client, other);
            versions(client);
            transactions(client);
            watches(client, other);
            accessControl(client);
            mutex();
            leaders(client, other);
            restart(client, other);
        }
        try (CuratorFramework last = connect()) {
            var left = last.getChildren().forPath("/kinds").stream().sorted();
            print("left by closed sessions: " + left.collect(Collectors.toList()));
        }
    }

    private static CuratorFramework connect() throws Exception {
        return connect("nobody:");
    }

    private static CuratorFramework connect(String credentials) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(address)
                .sessionTimeoutMs(40_000)
                .connectionTimeoutMs(TIMEOUT_S * 1_000)
                .retryPolicy(new RetryNTimes(100, 100))
                .authorization("digest", bytes(credentials))
                .build();
        client.start();
        check(client.blockUntilConnected(TIMEOUT_S, TimeUnit.SECONDS), "no connection to " + address);
        return client;
    }

    private static void createModes(CuratorFramework client, CuratorFramework other) throws Exception {
        client.create().creatingParentsIfNeeded().forPath("/kinds/plain", bytes("plain"));
        for (CreateMode mode : CreateMode.values()) {
            Stat stat = new Stat();
            var create = mode.isTTL() ? client.create().withTtl(3_600_000) : client.create();
            String path = create.storingStatIn(stat).withMode(mode).forPath("/kinds/" + mode + "-", bytes(mode.name()));
            boolean mine = stat.getEphemeralOwner() == session(client);
            boolean stays = stat.getEphemeralOwner() == 0;
            print(path + (mine ? " ends with the session" : stays ? " stays" : " belongs to another session"));
            check(text(other, path).equals(mode.name()), path + " has other data for another client");
        }
        var create = client.create().withProtection().withMode(CreateMode.EPHEMERAL_SEQUENTIAL);
        String guarded = create.forPath("/kinds/guarded-");
        print("protected: " + guarded.replaceAll("_c_[0-9a-f-]{36}-", "_c_GUID-"));
        print("child of an ephemeral node: " + errorCode(() -> client.create().forPath("/kinds/EPHEMERAL-/child")));
        print("duplicate name: " + errorCode(() -> other.create().forPath("/kinds/plain")));
        print("parent with children: " + errorCode(() -> client.delete().forPath("/kinds")));
        Stat parent = client.checkExists().forPath("/kinds");
        print("/kinds has " + parent.getNumChildren() + " children, cversion " + parent.getCversion());
    }

    private static void versions(CuratorFramework client) throws Exception {
        client.create().forPath("/counter", bytes("0"));
        Stat stat = client.setData().withVersion(0).forPath("/counter", bytes("1"));
        print("version after a change: " + stat.getVersion());
        String set = errorCode(() -> client.setData().withVersion(0).forPath("/counter", bytes("2")));
        print("change with a stale version: " + set);
        print("deletion with a stale version: " + errorCode(() -> client.delete().withVersion(0).forPath("/counter")));
        print("data: " + text(client, "/counter"));
    }

    private static void transactions(CuratorFramework client) throws Exception {
        var numbered = client.transactionOp().create().withMode(CreateMode.PERSISTENT_SEQUENTIAL);
        CuratorOp create = numbered.forPath("/kinds/plain/n-");
        CuratorOp set = client.transactionOp().setData().forPath("/counter", bytes("5"));
        CuratorOp check = client.transactionOp().check().withVersion(2).forPath("/counter");
        CuratorOp delete = client.transactionOp().delete().forPath("/kinds/plain/n-0000000000");
        var results = client.transaction().forOperations(create, set, check, delete);
        var done = results.stream().map(result -> result.getType() + " " + result.getResultPath());
        print("transaction: " + done.collect(Collectors.toList()));
        long before = client.checkExists().forPath("/counter").getMzxid();
        try {
            client.transaction().forOperations(create, set, check, delete);
            print("a transaction with a stale version was applied");
        } catch (KeeperException refused) {
            var codes = refused.getResults().stream().map(result -> ((ErrorResult) result).getErr());
            print("failed transaction: " + refused.code() + " " + codes.collect(Collectors.toList()));
        }
        long after = client.checkExists().forPath("/counter").getMzxid();
        print("it changed " + (after == before ? "nothing" : "the counter"));
        print("children: " + client.getChildren().forPath("/kinds/plain"));
    }

    private static void watches(CuratorFramework client, CuratorFramework other) throws Exception {
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        CuratorWatcher watcher = event -> seen.add(event.getType() + " " + event.getPath());
        client.checkExists().usingWatcher(watcher).forPath("/watched");
        other.create().forPath("/watched");
        print("watch of a missing node: " + next(seen));
        client.getData().usingWatcher(watcher).forPath("/watched");
        other.setData().forPath("/watched", bytes("new"));
        other.setData().forPath("/watched", bytes("newer"));
        print("watch of data: " + next(seen));
        client.getChildren().usingWatcher(watcher).forPath("/watched");
        other.create().forPath("/watched/child");
        print("watch of children: " + next(seen));
        other.delete().deletingChildrenIfNeeded().forPath("/watched");
        // A spurious event would be delivered before the response to this request.
        client.checkExists().forPath("/watched");
        print("further events: " + seen);

        // The cache has a persistent recursive watch.
        try (CuratorCache cache = cache(client, "/cached", seen)) {
            other.create().creatingParentsIfNeeded().forPath("/cached/a/b", bytes("1"));
            print("cache: " + next(seen) + ", " + next(seen) + ", " + next(seen));
            other.setData().forPath("/cached/a/b", bytes("2"));
            print("cache: " + next(seen));
            other.delete().forPath("/cached/a/b");
            print("cache: " + next(seen));
        }
    }

    private static CuratorCache cache(CuratorFramework client, String path, BlockingQueue<String> seen) {
        CuratorCache cache = CuratorCache.build(client, path);
        cache.listenable().addListener((type, old, data) -> {
            var node = data == null ? old : data;
            seen.add(type + " " + node.getPath() + "=" + new String(node.getData()));
        });
        cache.start();
        return cache;
    }

    private static void accessControl(CuratorFramework client) throws Exception {
        try (CuratorFramework ada = connect("ada:secret")) {
            ada.create().withACL(ZooDefs.Ids.CREATOR_ALL_ACL).forPath("/private", bytes("hers"));
            print("owner: " + text(ada, "/private") + ", " + ada.getACL().forPath("/private").get(0).getId().getScheme());
            print("another user: " + errorCode(() -> client.getData().forPath("/private")));
        }
    }

    /** Three clients increment a counter without version checks, so only the lock prevents lost updates. */
    private static void mutex() throws Exception {
        AtomicInteger holders = new AtomicInteger();
        AtomicInteger maxHolders = new AtomicInteger();
        List<Thread> threads = new ArrayList<>();
        List<Throwable> failed = new ArrayList<>();
        for (int number = 0; number < 3; number++) {
            Thread thread = new Thread(() -> {
                try (CuratorFramework client = connect()) {
                    InterProcessMutex mutex = new InterProcessMutex(client, "/mutex");
                    for (int round = 0; round < 20; round++) {
                        mutex.acquire();
                        maxHolders.accumulateAndGet(holders.incrementAndGet(), Math::max);
                        int count = Integer.parseInt(text(client, "/counter"));
                        client.setData().forPath("/counter", bytes(Integer.toString(count + 1)));
                        holders.decrementAndGet();
                        mutex.release();
                    }
                } catch (Exception error) {
                    synchronized (failed) {
                        failed.add(error);
                    }
                }
            });
            thread.start();
            threads.add(thread);
        }
        for (Thread thread : threads) {
            thread.join();
        }
        try (CuratorFramework client = connect()) {
            print("mutex: counted from 5 to " + text(client, "/counter") + ", holders at once: " + maxHolders + ", failures: " + failed);
        }
    }

    /** Closes the leader's session from another connection. The next client leads, and the first rejoins the queue. */
    private static void leaders(CuratorFramework client, CuratorFramework other) throws Exception {
        try (CuratorFramework first = connect();
                LeaderLatch one = new LeaderLatch(first, "/leaders", "one");
                LeaderLatch two = new LeaderLatch(other, "/leaders", "two")) {
            one.start();
            check(one.await(TIMEOUT_S, TimeUnit.SECONDS), "no leader was elected");
            two.start();
            while (two.getParticipants().size() < 2) {
                Thread.sleep(10);
            }
            print("leader: " + two.getLeader().getId());
            ZooKeeper session = first.getZookeeperClient().getZooKeeper();
            long ended = session.getSessionId();
            BlockingQueue<String> connected = new LinkedBlockingQueue<>();
            Watcher watcher = event -> connected.add(event.getState().name());
            ZooKeeper again = new ZooKeeper(address, 40_000, watcher, ended, session.getSessionPasswd());
            print("another connection of its session: " + next(connected));
            check(again.getSessionId() == ended, "the session did not move");
            again.close();
            check(two.await(TIMEOUT_S, TimeUnit.SECONDS), "no new leader was elected");
            while (two.getParticipants().size() < 2) {
                Thread.sleep(10);
            }
            print("leader after the session closed: " + two.getLeader().getId() + ", the first leads: " + one.hasLeadership());
            check(session(first) != ended, "the closed session is still in use");
        }
        print("leaders left: " + client.getChildren().forPath("/leaders"));
    }

    /** The server is killed while one client holds a lock, another waits for it, and both watch a node. */
    private static void restart(CuratorFramework client, CuratorFramework other) throws Exception {
        InterProcessMutex held = new InterProcessMutex(client, "/mutex");
        held.acquire();
        BlockingQueue<String> acquired = new LinkedBlockingQueue<>();
        Thread waiter = new Thread(() -> {
            InterProcessMutex wanted = new InterProcessMutex(other, "/mutex");
            try {
                wanted.acquire();
                acquired.add("acquired");
                wanted.release();
                acquired.add("released");
            } catch (Exception error) {
                acquired.add(error.toString());
            }
        });
        waiter.start();
        while (client.getChildren().forPath("/mutex").size() < 2) {
            Thread.sleep(10);
        }
        BlockingQueue<String> seen = new LinkedBlockingQueue<>();
        BlockingQueue<ConnectionState> states = new LinkedBlockingQueue<>();
        client.getConnectionStateListenable().addListener((framework, state) -> states.add(state));
        CuratorWatcher watcher = event -> {
            // Events without a path report connection state changes.
            if (event.getPath() != null) {
                seen.add(event.getType() + " " + event.getPath());
            }
        };
        client.getData().usingWatcher(watcher).forPath("/counter");
        try (CuratorCache cache = cache(client, "/cached", seen)) {
            print("cache: " + next(seen) + ", " + next(seen));
            long session = session(client);
            print("restart the server");
            check(System.in.read() >= 0, "stdin was closed before the server restarted");
            print("connection: " + next(states) + ", " + next(states));
            print("the same session: " + (session(client) == session));
            print("its ephemeral node is there: " + (client.checkExists().forPath("/kinds/EPHEMERAL-") != null));
            print("lock during the restart: " + acquired);
            other.setData().forPath("/counter", bytes("66"));
            print("watch after the restart: " + next(seen));
            other.setData().forPath("/cached/a", bytes("3"));
            print("cache: " + next(seen));
            held.release();
            print("the next client has the lock: " + next(acquired) + ", " + next(acquired));
            print("next name: " + client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/kinds/n-"));
        }
    }

    private interface Request {
        Object send() throws Exception;
    }

    /** Returns the name of the error code with which the request fails. */
    private static String errorCode(Request request) throws Exception {
        try {
            return "succeeded: " + request.send();
        } catch (KeeperException refused) {
            return refused.code().name();
        }
    }

    private static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        T item = queue.poll(TIMEOUT_S, TimeUnit.SECONDS);
        check(item != null, "no event within " + TIMEOUT_S + " s");
        return item;
    }

    private static long session(CuratorFramework client) throws Exception {
        return client.getZookeeperClient().getZooKeeper().getSessionId();
    }

    private static String text(CuratorFramework client, String path) throws Exception {
        return new String(client.getData().forPath(path));
    }

    private static byte[] bytes(String text) {
        return text.getBytes();
    }

    private static void check(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }

    private static void print(String line) {
        System.out.println(line);
        System.out.flush();
    }
}
