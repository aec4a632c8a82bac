package clients;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * Two ordinary users of a closed cluster: "publisher" may only send, "subscriber" only consume. Topic and group are
 * called CLOSED_NAME. With the property tls.config.file all connections speak TLS, and verify the server.
 */
final class Closed implements Job {
    private static final String NAME = Env.setting("CLOSED_NAME", "");
    private static final boolean TLS = System.getProperty("tls.config.file") != null;
    private static final int WAIT_S = 60;
    private static final List<String> IN_ORDER = IntStream.range(0, 20).mapToObj(i -> "ordered" + i).toList();
    private static final List<String> OTHERS = List.of("single", "batch1", "batch2", "commit", "asked", "again");

    /** Commits "commit" at once, and "asked" when the broker asks. */
    private static final class Decider implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object state) {
            return (LocalTransactionState) state;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return Env.id(message).equals("asked") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.UNKNOW;
        }
    }

    @Override
    public int timeoutSeconds() {
        return 3 * WAIT_S;
    }

    @Override
    public String run(Env env) throws Exception {
        send(env);
        consume(env);
        if (Env.setting("CLOSED_CHECKS_KEYS", "").isEmpty()) {
            return "sent and consumed with keys that nobody looks at";
        }
        refused(env, null, NAME, "not signed");
        refused(env, key("publisher", "a guess"), NAME, "does not fit");
        refused(env, key("subscriber"), NAME, "no permission");
        refused(env, key("publisher"), "salaries", "no permission");
        return (TLS ? "with" : "without") + " TLS: sends, batch, transactions, retry, order; 4 refusals";
    }

    private static RPCHook key(String user) {
        return key(user, Env.setting(user.toUpperCase() + "_SECRET", ""));
    }

    private static RPCHook key(String user, String secret) {
        return new AclClientRPCHook(new SessionCredentials(user, secret));
    }

    private static void send(Env env) throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer(env.name("p"), key("publisher"));
        producer.setTransactionListener(new Decider());
        start(env, producer);
        for (String id : List.of("single", "again")) {
            Env.sendOk(producer, Env.message(NAME, "tag", id));
        }
        producer.send(List.of(Env.message(NAME, "tag", "batch1"), Env.message(NAME, "tag", "batch2")));
        producer.sendMessageInTransaction(Env.message(NAME, "tag", "commit"), LocalTransactionState.COMMIT_MESSAGE);
        producer.sendMessageInTransaction(Env.message(NAME, "tag", "asked"), LocalTransactionState.UNKNOW);
        producer.sendMessageInTransaction(Env.message(NAME, "tag", "never"), LocalTransactionState.ROLLBACK_MESSAGE);
        for (String id : IN_ORDER) {
            producer.send(Env.message(NAME, "ordered", id), (queues, message, none) -> queues.get(0), null);
        }
    }

    private static void consume(Env env) throws Exception {
        Tally tally = new Tally();
        DefaultMQPushConsumer concurrent = consumer(env, NAME, "tag");
        concurrent.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            boolean fails = tally.add(Env.id(messages.get(0))) == 1 && Env.id(messages.get(0)).equals("again");
            if (messages.get(0).getProperty("RETRY_TOPIC") != null) {
                tally.add("by way of the broker");
            }
            return fails ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        concurrent.start();
        List<String> order = new CopyOnWriteArrayList<>();
        DefaultMQPushConsumer orderly = consumer(env, NAME + "-orderly", "ordered");
        orderly.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(message -> order.add(Env.id(message)));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        orderly.start();
        env.await("all messages", WAIT_S, () -> OTHERS.stream().allMatch(id -> tally.count(id) > 0));
        env.await("the retry", WAIT_S, () -> tally.count("by way of the broker") > 0);
        env.await("those in order", WAIT_S, () -> order.size() >= IN_ORDER.size());
        Env.check(order.equals(IN_ORDER) && tally.count("never") == 0, "came: %s", order);
    }

    private static DefaultMQPushConsumer consumer(Env env, String group, String tag) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(group, key("subscriber"));
        consumer.setUseTLS(TLS);
        consumer.subscribe(NAME, tag);
        return consumer;
    }

    private static DefaultMQProducer start(Env env, DefaultMQProducer producer) throws Exception {
        producer.setUseTLS(TLS);
        producer.setSendMsgTimeout(WAIT_S * 1000);
        producer.setMqClientApiTimeout(WAIT_S * 1000); // a JVM's first handshake is slow
        return env.started(producer);
    }

    private static void refused(Env env, RPCHook key, String topic, String words) throws Exception {
        DefaultMQProducer producer = start(env, new DefaultMQProducer(env.name("refused"), key));
        String said = "it was stored";
        try {
            producer.send(Env.message(topic, "tag", "refused"));
        } catch (Exception e) {
            said = e + " " + e.getCause();
        }
        Env.check(said.contains("CODE: 16") && said.contains(words), "not \"%s\", but %s", words, said.replace('\n', ' '));
    }
}
