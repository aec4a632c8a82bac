import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;

/**
 * BacklogReader NAMESRV TOPIC MESSAGES SECONDS - reads a topic from its beginning with the default push consumer.
 *
 * Each line of standard input names a new group, so that one warm JVM serves all runs. It prints "begun" at the group's first
 * message, and "ended" after so many messages or seconds.
 */
public final class BacklogReader {
    private static final int FIRST_WITHIN_S = 60;

    private static void read(String namesrv, String topic, String group, int messages, int seconds) throws Exception {
        CountDownLatch first = new CountDownLatch(1), all = new CountDownLatch(messages);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(namesrv);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (batch, context) -> {
            first.countDown();
            batch.forEach(message -> all.countDown());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        try {
            if (!first.await(FIRST_WITHIN_S, TimeUnit.SECONDS)) {
                throw new IllegalStateException("group " + group + " has got no message");
            }
            System.out.println("begun");
            all.await(seconds, TimeUnit.SECONDS);
            System.out.println("ended");
        } finally {
            consumer.shutdown();
        }
    }

    public static void main(String[] args) {
        try (BufferedReader input = new BufferedReader(new InputStreamReader(System.in))) {
            for (String group; (group = input.readLine()) != null; ) {
                read(args[0], args[1], group, Integer.parseInt(args[2]), Integer.parseInt(args[3]));
            }
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
