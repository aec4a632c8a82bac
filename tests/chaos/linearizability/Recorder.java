// Runs concurrent clients against every replica, and prints the history of their calls, as history.go describes it.
//
//     Recorder NAMESRV SEED SECONDS QUEUES
//
// It starts with "# running". After a line on standard input it goes on until each kind of call has completed often
// enough, reads all keys once more, prints "# end" and exits.
//
// The search for a linearization grows with a key's calls, and exponentially with its writes of unknown outcome. So
// the clients move on to a new key before either becomes large, and keep reading the last few.
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.remoting.exception.RemotingConnectException;

public final class Recorder {
    static final int REPLICAS = 3;
    // Each replica has a client that only reads, because writers soon hang at a replica that is cut off.
    static final int CLIENTS = 3 * REPLICAS;
    static final int KEY_CALLS = 120, TRANSACTION_CALLS = 16; // After so many, a key gets no more writes.
    static final int OPEN_WRITES = 4; // Limits a key's writes that are in flight or of unknown outcome.
    static final int RECENT_KEYS = 3;
    static final int KINDS = 11, CALLS_OF_A_KIND = 100;
    static final int READ_PAUSE_MS = 15, WRITE_PAUSE_MS = 40, FAILURE_PAUSE_MS = 100, ROUTE_PAUSE_MS = 500;

    // After this time a client makes its next call beside the one that hangs. Only a read that begins after a new
    // leader's write can be stale, and none would while all clients wait for the old leader.
    static final int PATIENCE_MS = 400;

    static final class Key {
        final String model;
        final int number;
        final Calls.Half half;
        final AtomicInteger open = new AtomicInteger(), calls = new AtomicInteger(), writes = new AtomicInteger();
        volatile long knownEnd;

        Key(String model, int number, Calls.Half half) {
            this.model = model;
            this.number = number;
            this.half = half;
        }

        String group() {
            return "history_" + model + number;
        }
    }

    static final class Keys {
        final String model;
        final int limit;
        final List<Key> all = new ArrayList<>();

        Keys(String model, int limit) {
            this.model = model;
            this.limit = limit;
        }

        synchronized Key add(Calls.Half half) {
            all.add(new Key(model, all.size(), half));
            return all.get(all.size() - 1);
        }

        /** Returns the newest key with a write reserved on it, or null if it takes no more. */
        synchronized Key reserve() {
            Key key = all.isEmpty() ? null : all.get(all.size() - 1);
            if (key == null || key.open.get() >= OPEN_WRITES || key.writes.get() >= KEY_CALLS
                || key.calls.get() >= (key.half == null ? KEY_CALLS : TRANSACTION_CALLS))
                return null;
            key.open.incrementAndGet();
            return key;
        }

        synchronized Key reserveOrAdd() {
            Key key = reserve();
            if (key != null || all.size() == limit)
                return key;
            add(null);
            return reserve();
        }

        /** Returns null if there is none, or if it has been read enough, as happens while no write succeeds. */
        synchronized Key recent(Random random) {
            int place = all.size() - 1 - (random.nextBoolean() ? 0 : random.nextInt(RECENT_KEYS));
            return place < 0 || all.get(place).calls.get() >= 4 * KEY_CALLS ? null : all.get(place);
        }
    }

    static final long START_NS = System.nanoTime();
    static final Keys offsets = new Keys("offset", Integer.MAX_VALUE), locks = new Keys("lock", Integer.MAX_VALUE),
        transactions = new Keys("transaction", Integer.MAX_VALUE);
    static final Map<String, Integer> completed = new ConcurrentHashMap<>();
    static final AtomicInteger halves = new AtomicInteger();
    static final ExecutorService pool = Executors.newCachedThreadPool();
    static Keys queues;
    static volatile List<String> replicas;
    static volatile boolean ending;

    final int client;
    final Calls calls;
    final Random random;

    Recorder(int client, String namesrv, long seed) {
        this.client = client;
        calls = new Calls(namesrv);
        random = new Random(seed * (CLIENTS + 1) + client);
    }

    /** Makes a call and prints it. Returns its result, or null if it has none. A write's key must be reserved. */
    String record(Key key, boolean writes, String name, Object argument, Callable<String> call) throws InterruptedException {
        String result = null;
        boolean sent = true;
        String replica = calls.replica;
        long callNs = System.nanoTime() - START_NS;
        try {
            result = call.call();
        } catch (RemotingConnectException noConnection) {
            sent = false;
        } catch (Exception failure) {
            System.err.println(name + " at " + replica + ": " + failure.toString().lines().findFirst().get());
        }
        long returnNs = System.nanoTime() - START_NS;
        boolean unknown = writes && sent && result == null;
        if (result != null || unknown) {
            key.calls.incrementAndGet();
            System.out.println(key.model + " " + key.number + " " + client + " " + replica + " " + callNs + " " + returnNs
                + " " + name + " " + argument + " " + (unknown ? "?" : result));
        }
        if (writes && !unknown)
            key.open.decrementAndGet();
        if (result == null)
            Thread.sleep(FAILURE_PAUSE_MS);
        else
            completed.merge(name, 1, Integer::sum);
        return result;
    }

    String maxOffset(Key key) throws InterruptedException {
        String end = record(key, false, "maxOffset", "-", () -> calls.maxOffset(key.number));
        if (end != null)
            key.knownEnd = Long.parseLong(end);
        return end;
    }

    String pull(Key key, long from) throws InterruptedException {
        return record(key, false, "pull", from, () -> calls.pull(key.number, from));
    }

    String query(Key key) throws InterruptedException {
        return record(key, false, "query", "-", () -> calls.queryOffset(key.group()));
    }

    String outcome(Key key) throws InterruptedException {
        return record(key, false, "outcome", "-", () -> calls.outcome(key.half));
    }

    void read() throws InterruptedException {
        int kind = random.nextInt(6);
        Key key = List.of(queues, offsets, transactions).get(kind / 2).recent(random);
        if (key == null)
            return;
        switch (kind) {
            case 0 -> maxOffset(key);
            case 1 -> pull(key, Math.max(0, key.knownEnd - random.nextInt(8)));
            case 2, 3 -> query(key);
            case 4 -> outcome(key);
            default -> record(key, false, "copies", "-", () -> calls.copies(key.half));
        }
    }

    void begin() throws InterruptedException {
        int number = halves.getAndIncrement();
        try {
            transactions.add(calls.begin(number % queues.limit, "t" + number));
        } catch (Exception failure) { // Nobody can decide it, so it has no history.
            Thread.sleep(FAILURE_PAUSE_MS);
        }
    }

    void write() throws InterruptedException {
        Keys keys = List.of(queues, offsets, locks, transactions).get(random.nextInt(4));
        Key key = keys == transactions ? keys.reserve() : keys.reserveOrAdd();
        if (key == null) {
            if (keys == transactions)
                begin();
            return;
        }
        int number = key.writes.getAndIncrement();
        boolean heads = random.nextBoolean();
        String name = "c" + client;
        if (keys == queues) {
            record(key, true, "append", "m" + number, () -> calls.append(Calls.APPENDS, key.number, "m" + number));
        } else if (keys == offsets) {
            int offset = number ^ 1; // No value is written twice, and every second commit goes back.
            record(key, true, "commitOffset", offset, () -> calls.commitOffset(key.group(), offset));
        } else if (keys == locks) {
            record(key, true, heads ? "lock" : "unlock", name, () -> heads ? calls.lock(key.group(), name) : calls.unlock(key.group(), name));
        } else {
            record(key, true, heads ? "commit" : "rollback", "-", () -> calls.decide(key.half, heads));
        }
    }

    /** Longer runs call more slowly, so that their histories are no larger. */
    void run(int slowdown) throws InterruptedException {
        boolean reads = client < REPLICAS;
        while (!ending || completed.size() < KINDS || Collections.min(completed.values()) < CALLS_OF_A_KIND) {
            List<String> known = replicas;
            calls.replica = known.get(client % known.size());
            CountDownLatch done = new CountDownLatch(1);
            pool.execute(unchecked(() -> {
                if (reads)
                    read();
                else
                    write();
                done.countDown();
            }));
            done.await(PATIENCE_MS, TimeUnit.MILLISECONDS);
            Thread.sleep(random.nextInt(2 * slowdown * (reads ? READ_PAUSE_MS : WRITE_PAUSE_MS)));
        }
    }

    /** Repeats a call, at one replica after the other, until it has a result. */
    String insist(Callable<String> call) throws InterruptedException {
        for (int attempt = 0;; attempt++) {
            List<String> known = replicas;
            calls.replica = known.get(attempt % known.size());
            try {
                String result = call.call();
                if (result != null)
                    return result;
            } catch (Exception failure) {
                System.err.println(failure);
                Thread.sleep(FAILURE_PAUSE_MS);
            }
        }
    }

    void readAllKeys() throws InterruptedException {
        for (Key key : queues.all) {
            long end = Long.parseLong(insist(() -> maxOffset(key)));
            for (long next = 0; next < end;) {
                long from = next;
                next += Math.max(1, insist(() -> pull(key, from)).chars().filter(c -> c == ',').count());
            }
        }
        for (Key key : offsets.all)
            insist(() -> query(key));
        for (Key key : transactions.all) {
            insist(() -> outcome(key));
            record(key, false, "copies", "-", () -> calls.copies(key.half));
        }
    }

    /** A route that lacks a replica is ignored: the one that the nameserver has dropped is the likeliest to be stale. */
    static void followRoute(Calls calls) throws InterruptedException {
        for (;; Thread.sleep(ROUTE_PAUSE_MS)) {
            try {
                List<String> route = calls.replicas();
                if (route.size() >= REPLICAS)
                    replicas = route;
            } catch (Exception failure) {
                System.err.println("route: " + failure);
            }
        }
    }

    interface Task {
        void run() throws InterruptedException;
    }

    static Runnable unchecked(Task task) {
        return () -> {
            try {
                task.run();
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        };
    }

    static Thread start(Task task) {
        Thread thread = new Thread(unchecked(task));
        thread.start();
        return thread;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        long seed = Long.parseLong(args[1]);
        int slowdown = Math.max(1, Integer.parseInt(args[2]) / 60);
        queues = new Keys("queue", Integer.parseInt(args[3]));
        Recorder last = new Recorder(CLIENTS, args[0], seed);
        start(() -> followRoute(last.calls));
        while (replicas == null)
            Thread.sleep(10);
        for (int i = 0; i < KEY_CALLS + OPEN_WRITES; i++) // An offset beyond the queue's end would be refused.
            last.insist(() -> last.calls.append(Calls.OFFSETS, 0, "filler"));

        List<Thread> threads = new ArrayList<>();
        for (int client = 0; client < CLIENTS; client++) {
            Recorder recorder = new Recorder(client, args[0], seed);
            threads.add(start(() -> recorder.run(slowdown)));
        }
        System.out.println("# running");
        if (System.in.read() < 0)
            System.exit(1);
        ending = true;
        for (Thread thread : threads)
            thread.join();
        pool.shutdown();
        pool.awaitTermination(1, TimeUnit.DAYS);
        last.readAllKeys();
        System.out.println("# end");
        System.exit(0);
    }
}
