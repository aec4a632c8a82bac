package clients;

import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * A user with a quota of one connection and one byte a second. User, topic and group are called CLOSED_NAME.
 * No refused send counts as a success, while commits and retries go on, and a refused consumer misses nothing.
 */
final class Quotas implements Job, TransactionListener {
    private static final String NAME = Env.setting("CLOSED_NAME", "");
    private static final int WAIT_S = 60;
    private final Tally executed = new Tally();

    @Override
    public int timeoutSeconds() {
        return 3 * WAIT_S;
    }

    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object id) {
        executed.add((String) id);
        return LocalTransactionState.COMMIT_MESSAGE;
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return LocalTransactionState.UNKNOW;
    }

    @Override
    public String run(Env env) throws Exception {
        RPCHook key = new AclClientRPCHook(new SessionCredentials(NAME, Env.setting("PUBLISHER_SECRET", "")));
        TransactionMQProducer producer = new TransactionMQProducer(env.name("p"), key);
        producer.setTransactionListener(this);
        start(env, producer);
        Message large = Env.message(NAME, "tag", "large");
        large.putUserProperty("padding", "x".repeat(3600));
        producer.sendMessageInTransaction(large, "large");
        sendOverTheRate(producer);

        DefaultMQProducer second = start(env, new DefaultMQProducer(env.name("second"), key));
        expectRefusal("connections=1", () -> second.send(over()));
        second.shutdown();
        Tally consumed = new Tally();
        DefaultMQPushConsumer consumer = startConsumer(env, key, consumed);
        consumer.getDefaultMQPushConsumerImpl().doRebalance();
        Env.check(Env.owned(consumer, NAME).isEmpty(), "a consumer over the quota has queues");
        producer.shutdown();
        env.await("the committed message and its retry", WAIT_S, () -> consumed.count("large") >= 2);
        Env.check(consumed.count("over") + executed.count("over") == 0, "a refused message has had an effect");
        return "6 sends fail with the quota's name; the commit, the waiting consumer and its retry succeed";
    }

    private static Message over() {
        return Env.message(NAME, "tag", "over");
    }

    private static DefaultMQProducer start(Env env, DefaultMQProducer producer) throws Exception {
        producer.setSendMsgTimeout(WAIT_S * 1000);
        producer.setMqClientApiTimeout(WAIT_S * 1000);
        return env.started(producer);
    }

    private static void sendOverTheRate(TransactionMQProducer producer) throws Exception {
        String limit = "bytesPerSecond=1";
        producer.sendOneway(over());
        expectRefusal(limit, () -> producer.send(over()));
        expectRefusal(limit, () -> producer.send(List.of(over(), over())));
        expectRefusal(limit, () -> producer.send(over(), (queues, message, none) -> queues.get(0), null));
        expectRefusal(limit, () -> producer.sendMessageInTransaction(over(), "over"));
        CompletableFuture<SendResult> outcome = new CompletableFuture<>();
        producer.send(over(), new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                outcome.complete(result);
            }

            @Override
            public void onException(Throwable error) {
                outcome.completeExceptionally(error);
            }
        });
        expectRefusal(limit, outcome::get);
    }

    /** The consumer fails each message until it comes back through the retry topic. */
    private static DefaultMQPushConsumer startConsumer(Env env, RPCHook key, Tally consumed) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(NAME, key);
        consumer.subscribe(NAME, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            MessageExt message = messages.get(0);
            boolean isRetry = message.getProperty("RETRY_TOPIC") != null;
            if (isRetry || message.getReconsumeTimes() == 0) {
                consumed.add(Env.id(message));
            }
            return isRetry ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumer.start();
        return consumer;
    }

    private static void expectRefusal(String limit, Callable<?> send) {
        String outcome = "";
        try {
            outcome = "success: " + send.call();
        } catch (Exception error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                outcome += cause + " ";
            }
        }
        Env.check(outcome.contains("CODE: 14") && outcome.contains(limit), "not %s, but %s", limit, outcome.replace('\n', ' '));
    }
}
