import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Generates random IDs on a pool of timer threads. */
public class Ids {
    static String field(String line, String name) {
        return line.split("\"" + name + "\":")[1].split("[,}]")[0].replace("\"", "");
    }

    static void reply(String line) {
        String type = field(line, "type");
        String id = type.equals("init") ? "" : ",\"id\":\"" + UUID.randomUUID() + System.nanoTime() + "\"";
        System.out.println(String.format(
                "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s%s}}",
                field(line, "dest"), field(line, "src"), type, field(line, "msg_id"), id));
    }

    public static void main(String[] arguments) {
        var pool = Executors.newScheduledThreadPool(3);
        var input = new BufferedReader(new InputStreamReader(System.in));
        input.lines().forEach(line -> pool.schedule(() -> reply(line), 20, TimeUnit.MILLISECONDS));
    }
}
