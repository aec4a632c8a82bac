import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.LongStream;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/**
 * Synchronous sends through RocketMQ's DefaultMQProducer, with mqperf's output. Each line of standard input starts a run,
 * so that one warm JVM serves all systems: NAMESERVER TOPIC THREADS BYTES SECONDS WARM_UP_MS.
 */
public final class Producer {
    private final DefaultMQProducer producer = new DefaultMQProducer("bench");
    private final LongAdder acknowledged = new LongAdder();
    private final LongAdder failed = new LongAdder();
    private volatile boolean counting, stopped;

    private final class Sender extends Thread {
        final LongStream.Builder latenciesNs = LongStream.builder();
        final String topic;
        final byte[] body;

        Sender(String topic, int bytes) {
            this.topic = topic;
            body = new byte[bytes];
            new Random().nextBytes(body);
        }

        @Override
        public void run() {
            while (!stopped) {
                long begin = System.nanoTime();
                if (send(new Message(topic, body)) && counting) {
                    acknowledged.increment();
                    latenciesNs.add(System.nanoTime() - begin);
                }
            }
        }
    }

    private boolean send(Message message) {
        Object outcome;
        try {
            outcome = producer.send(message).getSendStatus();
        } catch (Exception e) {
            outcome = e;
        }
        if (outcome == SendStatus.SEND_OK) {
            return true;
        }
        if (failed.sum() == 0) {
            System.out.println("first failure: " + outcome);
        }
        failed.increment();
        return false;
    }

    private void printProgress(long begin, int seconds) throws InterruptedException {
        long before = 0;
        for (int second = 1; second <= seconds; second++) {
            Thread.sleep(Math.max(0, second * 1000L - (System.nanoTime() - begin) / 1_000_000));
            long now = acknowledged.sum();
            System.out.println(second + " s " + (now - before) + " msg/s");
            before = now;
        }
    }

    private static double quantileMs(long[] sortedNs, double quantile) {
        return sortedNs.length == 0 ? 0 : sortedNs[(int) (sortedNs.length * quantile)] / 1e6;
    }

    private void measure(String namesrv, String topic, int threads, int bytes, int seconds, int warmUpMs) throws Exception {
        producer.setNamesrvAddr(namesrv);
        producer.start();
        Sender[] senders = new Sender[threads];
        Arrays.setAll(senders, i -> new Sender(topic, bytes));
        Arrays.stream(senders).forEach(Thread::start);
        Thread.sleep(warmUpMs);
        long begin = System.nanoTime();
        counting = true;
        printProgress(begin, seconds);
        stopped = true;
        for (Sender sender : senders) {
            sender.join();
        }
        double rate = acknowledged.sum() * 1e9 / (System.nanoTime() - begin);
        producer.shutdown();
        long[] sorted = Arrays.stream(senders).flatMapToLong(sender -> sender.latenciesNs.build()).sorted().toArray();
        System.out.printf(Locale.ROOT, "{\"messagesPerSecond\":%.1f,\"failed\":%d,\"latencyMs\":{\"p50\":%.3f,\"p99\":%.3f}}%n",
                rate, failed.sum(), quantileMs(sorted, 0.5), quantileMs(sorted, 0.99));
    }

    public static void main(String[] args) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            int[] numbers = Arrays.stream(words).skip(2).mapToInt(Integer::parseInt).toArray();
            new Producer().measure(words[0], words[1], numbers[0], numbers[1], numbers[2], numbers[3]);
        }
    }
}
