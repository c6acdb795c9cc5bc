import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/** Answers each request from a thread pool. */
public class Node {
    public static void main(String[] args) throws IOException {
        var pool = Executors.newScheduledThreadPool(2);
        var input = new BufferedReader(new InputStreamReader(System.in));
        input.lines().forEach(line -> pool.schedule(() -> reply(line), 50, TimeUnit.MILLISECONDS));
    }

    static void reply(String request) {
        String id = UUID.randomUUID() + "," + new Random().nextLong() + "," + System.currentTimeMillis();
        System.out.println(String.format(
            "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s,\"id\":\"%s\"}}",
            field(request, "dest"), field(request, "src"), field(request, "type"), field(request, "msg_id"), id));
    }

    static String field(String json, String name) {
        return Pattern.compile("\"" + name + "\":\"?(\\w+)").matcher(json).results().findFirst().get().group(1);
    }
}
