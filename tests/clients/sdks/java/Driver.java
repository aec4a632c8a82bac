import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.message.*;
import org.apache.rocketmq.client.apis.producer.*;

/** Makes one call of the Java SDK for each line of input. ../README.md describes the lines. */
public final class Driver {
    static final class Request {
        int id, ref, count, seconds;
        String op, client, endpoints, accessKey, secret, topic, group, filter, verdict;
        String body, tag, messageGroup, liteTopic, transaction, handle;
        boolean sql, lite;
        String[] keys;
        Map<String, String> properties;
        Long deliverAt;
        Integer priority;
    }

    record View(int ref, String id, String topic, String body, String tag, Collection<String> keys,
        Map<String, String> properties, String messageGroup, String liteTopic, int attempt) {
    }

    static final ClientServiceProvider SDK = ClientServiceProvider.loadService();
    static final Gson JSON = new Gson();
    static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    static final AtomicInteger REFS = new AtomicInteger();
    static final Map<String, Closeable> CLIENTS = new ConcurrentHashMap<>();
    static final Map<Integer, MessageView> MESSAGES = new ConcurrentHashMap<>();
    static final Map<Integer, CompletableFuture<String>> VERDICTS = new ConcurrentHashMap<>();

    static View view(MessageView m) {
        int ref = REFS.incrementAndGet();
        MESSAGES.put(ref, m);
        return new View(ref, m.getMessageId().toString(), m.getTopic(), StandardCharsets.UTF_8.decode(m.getBody()).toString(),
            m.getTag().orElse(null), m.getKeys(), m.getProperties(), m.getMessageGroup().orElse(null),
            m.getLiteTopic().orElse(null), m.getDeliveryAttempt());
    }

    static String ask(String client, MessageView message) {
        View view = view(message);
        var verdict = new CompletableFuture<String>();
        VERDICTS.put(view.ref, verdict);
        OUT.println(JSON.toJson(Map.of("client", client, "message", view)));
        return verdict.join();
    }

    static Closeable open(Request r) throws ClientException {
        var builder = ClientConfiguration.newBuilder().setEndpoints(r.endpoints);
        if (r.accessKey != null) {
            builder.setCredentialProvider(new StaticSessionCredentialsProvider(r.accessKey, r.secret));
        }
        var config = builder.build();
        if (r.op.equals("producer")) {
            return SDK.newProducerBuilder().setClientConfiguration(config).setTopics(r.topic)
                .setTransactionChecker(m -> TransactionResolution.valueOf(ask(r.client, m))).build();
        }
        var filters = Map.of(r.topic, new FilterExpression(r.filter, r.sql ? FilterExpressionType.SQL92 : FilterExpressionType.TAG));
        if (r.op.equals("simple")) {
            var wait = Duration.ofSeconds(r.seconds);
            return r.lite
                ? SDK.newLiteSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup(r.group)
                    .bindTopic(r.topic).setAwaitDuration(wait).build()
                : SDK.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup(r.group)
                    .setSubscriptionExpressions(filters).setAwaitDuration(wait).build();
        }
        MessageListener listener = m -> ask(r.client, m).equals("SUCCESS") ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
        return r.lite
            ? SDK.newLitePushConsumerBuilder().setClientConfiguration(config).setConsumerGroup(r.group)
                .bindTopic(r.topic).setMessageListener(listener).build()
            : SDK.newPushConsumerBuilder().setClientConfiguration(config).setConsumerGroup(r.group)
                .setSubscriptionExpressions(filters).setMessageListener(listener).build();
    }

    static Object send(Producer producer, Request r) throws ClientException {
        var m = SDK.newMessageBuilder().setTopic(r.topic).setBody(r.body.getBytes(StandardCharsets.UTF_8)).setKeys(r.keys);
        r.properties.forEach(m::addProperty);
        if (r.tag != null) m.setTag(r.tag);
        if (r.messageGroup != null) m.setMessageGroup(r.messageGroup);
        if (r.liteTopic != null) m.setLiteTopic(r.liteTopic);
        if (r.deliverAt != null) m.setDeliveryTimestamp(r.deliverAt * 1000);
        if (r.priority != null) m.setPriority(r.priority);
        Transaction transaction = r.transaction == null ? null : producer.beginTransaction();
        SendReceipt receipt = transaction == null ? producer.send(m.build()) : producer.send(m.build(), transaction);
        if ("COMMIT".equals(r.transaction)) transaction.commit();
        if ("ROLLBACK".equals(r.transaction)) transaction.rollback();
        return Map.of("id", receipt.getMessageId().toString(), "handle", receipt.getRecallHandle());
    }

    static Object call(Request r) throws Exception {
        Closeable client = CLIENTS.get(r.client);
        var duration = Duration.ofSeconds(r.seconds);
        switch (r.op) {
            case "producer", "simple", "push" -> CLIENTS.put(r.client, open(r));
            case "send" -> {
                return send((Producer) client, r);
            }
            case "recall" -> ((Producer) client).recallMessage(r.topic, r.handle);
            case "receive" -> {
                List<MessageView> messages = client instanceof LiteSimpleConsumer lite
                    ? lite.receive(r.count, duration) : ((SimpleConsumer) client).receive(r.count, duration);
                return messages.stream().map(Driver::view).toList();
            }
            case "ack" -> {
                if (client instanceof LiteSimpleConsumer lite) lite.ack(MESSAGES.get(r.ref));
                else ((SimpleConsumer) client).ack(MESSAGES.get(r.ref));
            }
            case "change" -> ((SimpleConsumer) client).changeInvisibleDuration(MESSAGES.get(r.ref), duration);
            case "subscribe" -> {
                if (client instanceof LiteSimpleConsumer lite) lite.subscribeLite(r.liteTopic);
                else ((LitePushConsumer) client).subscribeLite(r.liteTopic);
            }
            case "verdict" -> VERDICTS.remove(r.ref).complete(r.verdict);
            default -> throw new IllegalArgumentException("unknown operation " + r.op);
        }
        return true;
    }

    static void answer(Request r) {
        try {
            OUT.println(JSON.toJson(Map.of("id", r.id, "result", call(r))));
        } catch (Exception error) {
            String causes = "";
            for (Throwable cause = error; cause != null; cause = cause.getCause()) causes += cause + "; ";
            OUT.println(JSON.toJson(Map.of("id", r.id, "error", causes)));
        }
    }

    public static void main(String[] args) throws Exception {
        var threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
            .forEach(line -> threads.execute(() -> answer(JSON.fromJson(line, Request.class))));
        Runtime.getRuntime().halt(0);
    }
}
