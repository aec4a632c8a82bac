package clients;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageRequestMode;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Two push consumers move from pull to POP and back, twice, while messages are sent and some fail once. Every message is
 * handled. The request is the one that "mqadmin setConsumeMode" sends.
 */
final class ConsumeMode implements Job {
    private static final int PACE_MS = 20;
    private static final int PER_MODE = 20;
    private static final int FAIL_EVERY = 25;
    private static final int SWITCH_S = 30;
    /** A pop that was waiting during a switch takes messages that its consumer drops. They come again after this time. */
    private static final int INVISIBLE_MS = 5000;

    private final Tally deliveries = new Tally();
    private final Tally handled = new Tally();
    private volatile MessageRequestMode mode;

    @Override
    public int timeoutSeconds() {
        return 180;
    }

    @Override
    public String run(Env env) throws Exception {
        String topic = env.topic("t", 4);
        String group = env.name("g");
        env.makeTopic("%RETRY%" + group, 1);
        List<AtomicInteger> inMode = List.of(new AtomicInteger(), new AtomicInteger());
        List<DefaultMQPushConsumer> consumers = new ArrayList<>();
        for (AtomicInteger count : inMode) {
            consumers.add(consumer(env, group, topic, count));
        }
        DefaultMQProducer producer = env.producer();
        Set<String> sent = ConcurrentHashMap.newKeySet();
        AtomicBoolean stop = new AtomicBoolean();
        env.defer(() -> stop.set(true));
        Future<?> sender = Env.inBackground(() -> {
            for (int i = 0; !stop.get(); i++) {
                Env.sendOk(producer, Env.message(topic, "", Integer.toString(i)));
                sent.add(Integer.toString(i));
                Thread.sleep(PACE_MS);
            }
            return null;
        });

        DefaultMQAdminExt admin = env.admin();
        for (String next : List.of("PULL", "POP", "PULL", "POP", "PULL")) {
            mode = MessageRequestMode.valueOf(next);
            inMode.forEach(count -> count.set(0));
            for (var broker : admin.examineTopicRouteInfo(topic).getBrokerDatas()) {
                admin.setMessageRequestMode(broker.getBrokerAddrs().get(0L), topic, group, mode, 0, 5000);
            }
            // By themselves, the consumers would ask for their assignment only every 20 s.
            consumers.forEach(consumer -> consumer.getDefaultMQPushConsumerImpl().doRebalance());
            env.await("both consumers get messages by " + next, SWITCH_S,
                () -> inMode.stream().allMatch(count -> count.get() >= PER_MODE));
        }
        stop.set(true);
        sender.get();
        env.await("all are handled", SWITCH_S, () -> {
            Env.check(handled.hasAll(sent), "missing: %s", handled.missingOf(sent));
            return true;
        });
        return sent.size() + " sent and handled across four switches, " + handled.duplicates() + " twice";
    }

    private DefaultMQPushConsumer consumer(Env env, String group, String topic, AtomicInteger inMode) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(group);
        consumer.setClientRebalance(false);
        consumer.setPopInvisibleTime(INVISIBLE_MS);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            MessageExt message = messages.get(0);
            boolean popped = message.getProperty(MessageConst.PROPERTY_POP_CK) != null;
            if (popped == (mode == MessageRequestMode.POP)) {
                inMode.incrementAndGet();
            }
            if (deliveries.add(Env.id(message)) == 1 && Integer.parseInt(Env.id(message)) % FAIL_EVERY == 0) {
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            }
            handled.add(Env.id(message));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        return consumer;
    }
}
