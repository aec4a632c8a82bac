import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;

/**
 * Runs the Client that its argument names, so that one warm JVM serves all systems. Each line of standard input is a command
 * with KEY=VALUE settings, separated by tabs. Each answer ends with a line of JSON, and a failure ends the process.
 *
 * <pre>
 * open size= backlog= ...   starts a producer, and sends a backlog; the Client reads the other settings
 * subscribe                 starts the consumer, and answers at its first message
 * drain                     answers when the consumer has the whole backlog
 * run rate= seconds=        see Step.run
 * close
 * </pre>
 */
public final class Driver {
    private Client client;
    private int bytes;
    private volatile Step step;

    private String execute(String clientClass, String command, Map<String, String> settings) throws Exception {
        switch (command) {
            case "open" -> {
                client = (Client) Class.forName(clientClass).getDeclaredConstructor(Map.class).newInstance(settings);
                bytes = Integer.parseInt(settings.get("size"));
                step = new Step(client, bytes, 1);
                step.fill(Integer.parseInt(settings.get("backlog")));
            }
            case "subscribe" -> {
                client.subscribe(body -> step.receive(body));
                step.awaitFirst();
            }
            case "drain" -> step.awaitAll();
            case "run" -> {
                step = new Step(client, bytes, Integer.parseInt(settings.get("seconds")));
                return step.run(Integer.parseInt(settings.get("rate")));
            }
            case "close" -> client.close();
            default -> throw new IllegalArgumentException("unknown command: " + command);
        }
        return "{}";
    }

    public static void main(String[] args) {
        Driver driver = new Driver();
        try (BufferedReader input = new BufferedReader(new InputStreamReader(System.in))) {
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split("\t");
                Map<String, String> settings = new HashMap<>();
                for (int i = 1; i < words.length; i++) {
                    String[] pair = words[i].split("=", 2);
                    settings.put(pair[0], pair[1]);
                }
                System.out.println(driver.execute(args[0], words[0], settings));
            }
        } catch (Throwable failure) {
            System.out.println(failure.getCause() == null ? failure : failure.getCause());
            System.exit(1);
        }
        System.exit(0);
    }
}
