import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/** Runs consumers of RocketMQ's remoting client. It exchanges the lines of an SDK's driver: see ../sdks/README.md. */
public final class RemotingDriver {
    static final class Request {
        int id, ref;
        String op, client, endpoints, topic, group, filter, verdict;
    }

    record View(int ref, String id, String topic, String body, String tag, List<String> keys, Map<String, String> properties) {
    }

    static final int TIMER_MS = 1000;
    static final long LONGEST_INVISIBLE_MS = 300_000;
    static final Gson JSON = new Gson();
    static final AtomicInteger REFS = new AtomicInteger();
    static final Map<Integer, CompletableFuture<String>> VERDICTS = new ConcurrentHashMap<>();

    static String ask(Request r, MessageExt m) {
        var view = new View(REFS.incrementAndGet(), m.getMsgId(), m.getTopic(), new String(m.getBody(), StandardCharsets.UTF_8),
            m.getTags(), List.of(m.getKeys().split(" ")), m.getProperties());
        var verdict = new CompletableFuture<String>();
        VERDICTS.put(view.ref, verdict);
        IO.println(JSON.toJson(Map.of("client", r.client, "message", view)));
        return verdict.join();
    }

    static void configure(ClientConfig client, Request r) {
        client.setNamesrvAddr(r.endpoints);
        client.setPollNameServerInterval(TIMER_MS);
        client.setHeartbeatBrokerInterval(2 * TIMER_MS);
        client.setPersistConsumerOffsetInterval(TIMER_MS);
    }

    /** The verdict SUSPEND fails the message without a limit on retries. FAILURE makes it a dead letter. */
    static MessageListenerOrderly orderly(DefaultMQPushConsumer consumer, Request r) {
        return (messages, context) -> {
            String verdict = ask(r, messages.getFirst());
            consumer.setMaxReconsumeTimes(verdict.equals("SUSPEND") ? -1 : 0);
            return verdict.equals("SUCCESS") ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
        };
    }

    static MessageListenerConcurrently concurrent(Request r) {
        return (messages, context) -> ask(r, messages.getFirst()).equals("SUCCESS")
            ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
    }

    static void startPush(Request r) throws Exception {
        var consumer = new DefaultMQPushConsumer(r.group);
        configure(consumer, r);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(r.topic, r.filter);
        switch (r.op) {
            case "pop" -> {
                consumer.setClientRebalance(false);
                consumer.setPopInvisibleTime(LONGEST_INVISIBLE_MS);
            }
            case "broadcasting" -> consumer.setMessageModel(MessageModel.BROADCASTING);
            default -> consumer.setMaxReconsumeTimes(0);
        }
        if (r.op.equals("orderly")) {
            consumer.registerMessageListener(orderly(consumer, r));
        } else {
            consumer.registerMessageListener(concurrent(r));
        }
        consumer.start();
    }

    static void startLitePull(Request r) throws Exception {
        var consumer = new DefaultLitePullConsumer(r.group);
        configure(consumer, r);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setAutoCommit(false);
        consumer.subscribe(r.topic, r.filter);
        consumer.start();
        Thread.ofPlatform().start(() -> {
            while (true) {
                consumer.poll(TIMER_MS).forEach(message -> ask(r, message));
                consumer.commit();
            }
        });
    }

    static void answer(Request r) {
        try {
            switch (r.op) {
                case "concurrent", "orderly", "pop", "broadcasting" -> startPush(r);
                case "litePull" -> startLitePull(r);
                case "verdict" -> VERDICTS.remove(r.ref).complete(r.verdict);
                default -> throw new IllegalArgumentException("unknown operation " + r.op);
            }
            IO.println(JSON.toJson(Map.of("id", r.id, "result", true)));
        } catch (Exception error) {
            IO.println(JSON.toJson(Map.of("id", r.id, "error", error.toString())));
        }
    }

    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
            .forEach(line -> Thread.ofPlatform().start(() -> answer(JSON.fromJson(line, Request.class))));
        Runtime.getRuntime().halt(0);
    }
}
