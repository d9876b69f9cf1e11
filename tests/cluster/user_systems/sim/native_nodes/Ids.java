import module java.base;

/** Generates random IDs on a pool of timer threads. */
public class Ids {
    static String field(String line, String name) {
        return line.split("\"" + name + "\":")[1].split("[,}]")[0].replace("\"", "");
    }

    static void reply(String line) {
        String type = field(line, "type");
        String id = type.equals("init") ? "" : ",\"id\":\"" + UUID.randomUUID() + System.nanoTime() + "\"";
        IO.println(String.format(
                "{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s_ok\",\"in_reply_to\":%s%s}}",
                field(line, "dest"), field(line, "src"), type, field(line, "msg_id"), id));
    }

    static void main() {
        var pool = Executors.newScheduledThreadPool(3);
        var input = new BufferedReader(new InputStreamReader(System.in));
        input.lines().forEach(line -> pool.schedule(() -> reply(line), 20, TimeUnit.MILLISECONDS));
    }
}
