import java.nio.ByteBuffer;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Sends for a while from one thread, and accounts for each message. A body begins with the step's id, the message's number
 * and the time at which it was due. Latency counts from then, so a producer that is held up hides nothing.
 */
final class Step {
    private static final long SECOND_NS = 1_000_000_000, PAUSE_NS = 500_000;
    private static final long PATIENCE_NS = 40 * SECOND_NS; // A step fails if it waits longer for its messages.
    private static final long ON_TIME_NS = 200_000_000;
    private static final int RATE_MAX = 2_000_000;
    private static final int LEAD_MIN = 200; // Without a rate, the producer may always be so many messages ahead.
    private static final long TRICKLE_NS = 10_000_000; // It also sends once in this time, which wakes a missed long poll.
    private static final int BUCKET_NS = 20_000, BUCKETS = 250_000; // The last bucket has all latencies over 5 s.

    private final Client client;
    private final int seconds;
    private final byte[] template;
    private final long id = new Random().nextLong(), beginNs, endNs;
    private final AtomicLongArray seen, latencies = new AtomicLongArray(BUCKETS);
    private final AtomicLong answered = new AtomicLong(), failed = new AtomicLong();
    private final AtomicLong received = new AtomicLong(), onTime = new AtomicLong();
    private final AtomicReference<Object> firstFailure = new AtomicReference<>();
    private final Consumer<Object> onAnswer = failure -> {
        if (failure != null) {
            firstFailure.compareAndSet(null, failure);
            failed.incrementAndGet();
        }
        answered.incrementAndGet();
    };
    private long sent;

    Step(Client client, int bytes, int seconds) {
        this.client = client;
        this.seconds = seconds;
        template = new byte[bytes];
        new Random().nextBytes(template);
        seen = new AtomicLongArray(RATE_MAX / Long.SIZE * seconds);
        beginNs = System.nanoTime();
        endNs = beginNs + seconds * SECOND_NS;
    }

    /** A message counts once, and only in its own step. */
    void receive(ByteBuffer body) {
        if (body.getLong() != id) {
            return;
        }
        long number = body.getLong(), dueNs = body.getLong(), bit = 1L << number % Long.SIZE;
        if ((seen.getAndAccumulate((int) (number / Long.SIZE), bit, (a, b) -> a | b) & bit) != 0) {
            return;
        }
        long latencyNs = System.nanoTime() - dueNs;
        latencies.incrementAndGet((int) Math.min(latencyNs / BUCKET_NS, BUCKETS - 1));
        if (dueNs >= endNs - SECOND_NS && latencyNs <= ON_TIME_NS) {
            onTime.incrementAndGet();
        }
        received.incrementAndGet();
    }

    /** Sends one message, or pauses if too many are unanswered. */
    private void send(long dueNs) throws Exception {
        if (sent - answered.get() >= client.pendingMax()) {
            LockSupport.parkNanos(PAUSE_NS);
            return;
        }
        byte[] body = template.clone();
        ByteBuffer.wrap(body).putLong(id).putLong(sent++).putLong(dueNs);
        client.send(body, onAnswer);
    }

    private void await(BooleanSupplier condition, String what) {
        for (long deadlineNs = System.nanoTime() + PATIENCE_NS; !condition.getAsBoolean(); LockSupport.parkNanos(4 * PAUSE_NS)) {
            if (System.nanoTime() > deadlineNs) {
                throw new IllegalStateException("waited in vain for %s: %d sent, %d answered, %d failed (%s), %d received"
                        .formatted(what, sent, answered.get(), failed.get(), firstFailure.get(), received.get()));
            }
        }
    }

    void fill(int count) throws Exception {
        while (sent < count) {
            send(System.nanoTime());
        }
        await(() -> answered.get() == sent, "the answers");
    }

    void awaitFirst() {
        await(() -> received.get() > 0, "the first message");
    }

    void awaitAll() {
        await(() -> answered.get() == sent && received.get() >= sent - failed.get(), "the last message");
    }

    /**
     * Prints what is received in each second, and returns the figures as JSON. With the rate 0, it sends as fast as it can,
     * but leads the consumer by no more than that receives in half of ON_TIME_NS.
     */
    String run(int rate) throws Exception {
        long printed = 0, afterFirstSecond = 0, lastSendNs = beginNs;
        for (int second = 1; second <= seconds; second++) {
            for (long nowNs; (nowNs = System.nanoTime()) < beginNs + second * SECOND_NS; ) {
                long dueNs = rate == 0 ? nowNs : beginNs + sent * SECOND_NS / rate, arrived = received.get();
                boolean leads = rate == 0 && sent - failed.get() - arrived > LEAD_MIN + arrived * ON_TIME_NS / 2 / (nowNs - beginNs);
                if (dueNs > nowNs || leads && nowNs < lastSendNs + TRICKLE_NS) {
                    LockSupport.parkNanos(PAUSE_NS);
                } else {
                    send(dueNs);
                    lastSendNs = nowNs;
                }
            }
            long count = received.get() - printed;
            System.out.println(second + " s " + count + " msg/s");
            printed += count;
            afterFirstSecond += second > 1 ? count : 0;
        }
        awaitAll();
        if (failed.get() > 0) {
            System.out.println("first failure: " + firstFailure.get());
        }
        return String.format(Locale.ROOT,
                "{\"messagesPerSecond\":%d,\"messages\":%d,\"failed\":%d,\"onTime\":%d,\"latencyMs\":{\"p50\":%.2f,\"p99\":%.2f}}",
                afterFirstSecond / (seconds - 1), sent, failed.get(), onTime.get(), quantileMs(0.5), quantileMs(0.99));
    }

    private double quantileMs(double quantile) {
        int bucket = 0;
        for (long below = 0; below < quantile * received.get(); bucket++) {
            below += latencies.get(bucket);
        }
        return bucket * (BUCKET_NS / 1e6);
    }
}
