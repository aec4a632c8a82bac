import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Load from RocketMQ's client with its default settings. It judges nothing: it prints the history that
 * tests/chaos/history.py describes.
 *
 * <p>Load NAMESRV NAME PAUSE_MS PADDING_BYTES: the first byte on standard input ends the sends, and its end the program.
 */
public final class Load {
    private static final int KEYS = 8;
    private static final int ROUTE_ATTEMPTS = 20;
    private static final Map<Long, LocalTransactionState> OUTCOMES = new ConcurrentHashMap<>();
    private static volatile boolean sending = true;
    private static String name;
    private static String padding;

    private interface Send {
        SendResult send(Message message, long number) throws Exception;
    }

    private static synchronized void note(String event, String stream, long number, String detail) {
        System.out.println(System.currentTimeMillis() + " " + event + " " + stream + " " + number + " " + detail);
    }

    private static long numberOf(Message message) {
        return Long.parseLong(new String(message.getBody(), StandardCharsets.US_ASCII).trim());
    }

    private static void received(List<MessageExt> messages) {
        for (MessageExt m : messages) {
            note("received", m.getTags(), numberOf(m), m.getQueueId() + ":" + m.getQueueOffset());
        }
    }

    private static void sendOne(String stream, long number, Send send) {
        byte[] body = (number + padding).getBytes(StandardCharsets.US_ASCII);
        try {
            SendResult result = send.send(new Message(name + "_" + stream, stream, body), number);
            if (result.getSendStatus() == SendStatus.SEND_OK) {
                note("acknowledged", stream, number, result.getMessageQueue().getQueueId() + ":" + result.getQueueOffset());
            } else {
                note("failed", stream, number, result.getSendStatus().toString());
            }
        } catch (Exception e) {
            note("failed", stream, number, (e + " " + e.getCause()).replace('\n', ' '));
        }
    }

    private static void produce(String stream, long pauseMs, Send send) {
        new Thread(() -> {
            try {
                for (long number = 0; sending; number++) {
                    sendOne(stream, number, send);
                    Thread.sleep(pauseMs);
                }
                note("ended", stream, 0, "-");
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        }).start();
    }

    /** Every third transaction is rolled back, and every seventh tells its outcome only when the broker asks. */
    private static final class Transactions implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
            long number = numberOf(message);
            boolean commits = number % 3 != 0;
            OUTCOMES.put(number, commits ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE);
            if (commits) {
                note("committed", "half", number, "-");
            }
            return number % 7 == 0 ? LocalTransactionState.UNKNOW : OUTCOMES.get(number);
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return OUTCOMES.getOrDefault(numberOf(message), LocalTransactionState.UNKNOW);
        }
    }

    private static void consume(String namesrv) throws Exception {
        DefaultMQPushConsumer push = new DefaultMQPushConsumer(name + "_push");
        push.setNamesrvAddr(namesrv);
        push.subscribe(name + "_plain", "*");
        push.subscribe(name + "_half", "*");
        push.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            received(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        push.start();
        DefaultMQPushConsumer orderly = new DefaultMQPushConsumer(name + "_orderly");
        orderly.setNamesrvAddr(namesrv);
        orderly.subscribe(name + "_keyed", "*");
        orderly.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            received(messages);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        orderly.start();
    }

    /** The first request loads classes within its own time-out, which on a busy machine would fail a consumer's start. */
    private static void awaitRoute(DefaultMQProducer producer) throws Exception {
        for (int attempt = 1; ; attempt++) {
            try {
                producer.fetchPublishMessageQueues(name + "_plain");
                return;
            } catch (MQClientException e) {
                if (attempt == ROUTE_ATTEMPTS) {
                    throw e;
                }
            }
        }
    }

    public static void main(String[] args) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1); // the client's threads would keep the process alive
        });
        name = args[1];
        padding = " ".repeat(Integer.parseInt(args[3]));
        long pauseMs = Long.parseLong(args[2]);
        DefaultMQProducer producer = new DefaultMQProducer(name + "_producers");
        producer.setNamesrvAddr(args[0]);
        producer.start();
        awaitRoute(producer);
        consume(args[0]);
        TransactionMQProducer transactional = new TransactionMQProducer(name + "_transactions");
        transactional.setNamesrvAddr(args[0]);
        transactional.setTransactionListener(new Transactions());
        transactional.start();

        produce("plain", pauseMs, (message, number) -> producer.send(message));
        produce("keyed", pauseMs, (message, number) ->
            producer.send(message, (queues, m, key) -> queues.get((int) (number % KEYS % queues.size())), null));
        produce("half", pauseMs, (message, number) -> {
            try {
                return transactional.sendMessageInTransaction(message, null);
            } finally {
                OUTCOMES.putIfAbsent(number, LocalTransactionState.ROLLBACK_MESSAGE);
            }
        });
        while (System.in.read() >= 0) {
            sending = false;
        }
        Runtime.getRuntime().halt(0);
    }
}
