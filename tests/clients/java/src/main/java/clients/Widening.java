package clients;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * A topic goes from 4 to 16 queues under ordered load, and no key overtakes itself. Two producers send the same keys in
 * turn, and learn the new route seconds apart; the consumer is behind on the old queues.
 */
final class Widening implements Job {
    private static final int KEYS = 32;
    private static final int BEHIND_MS = 1500;
    /** How often the slower producer asks for routes. RocketMQ's default is 30. */
    private static final int ROUTE_S = Integer.parseInt(Env.setting("WIDENING_ROUTE_S", "4"));
    private static final int GRACE_S = ROUTE_S + 6;

    private final AtomicIntegerArray nextOfKey = new AtomicIntegerArray(KEYS);
    private final AtomicInteger consumed = new AtomicInteger();
    private final AtomicInteger inversions = new AtomicInteger();
    private final Set<Integer> queuesConsumed = ConcurrentHashMap.newKeySet();
    private int rounds;

    @Override
    public int timeoutSeconds() {
        return 200;
    }

    @Override
    public String run(Env env) throws Exception {
        String topic = env.topic("t", 4);
        DefaultMQPushConsumer consumer = consumer(env, topic);
        List<DefaultMQProducer> producers = List.of(env.producer(), slowProducer(env));
        env.await("the consumer is at work", 60, () -> sendRound(producers, topic) && queuesConsumed.size() == 4);
        widen(env, topic);
        env.await("16 queues are consumed", GRACE_S + 60, () -> {
            consumer.resume(); // takes new queues now, not within 20 s
            return sendRound(producers, topic) && queuesConsumed.size() == 16;
        });
        env.await("all is consumed", 60, () -> inversions.get() > 0 || consumed.get() == rounds * KEYS);
        Env.check(inversions.get() == 0, "%d messages came too early", inversions.get());
        return consumed + " messages of " + KEYS + " keys, 0 inversions";
    }

    private static void widen(Env env, String topic) throws Exception {
        String cluster = env.admin().examineTopicRouteInfo(topic).getBrokerDatas().get(0).getCluster();
        Process verb = new ProcessBuilder(Env.setting("LEDGERMQ_BIN", "") + "/mqadmin", "updateTopic", "-c", cluster,
            "-t", topic, "-r", "16", "-w", "16", "--grace", Integer.toString(GRACE_S)).redirectErrorStream(true).start();
        String said = new String(verb.getInputStream().readAllBytes());
        Env.check(verb.waitFor() == 0, "updateTopic: %s", said);
    }

    private boolean sendRound(List<DefaultMQProducer> producers, String topic) throws Exception {
        for (int key = 0; key < KEYS; key++) {
            producers.get((rounds + key) % 2).send(Env.message(topic, "", key + ":" + rounds), new SelectMessageQueueByHash(), key);
        }
        rounds++;
        return true;
    }

    private void handle(MessageExt message) {
        if (message.getQueueId() < 4) {
            LockSupport.parkUntil(message.getBornTimestamp() + BEHIND_MS);
        }
        String[] id = Env.id(message).split(":");
        int key = Integer.parseInt(id[0]);
        int round = Integer.parseInt(id[1]);
        if (nextOfKey.compareAndSet(key, round, round + 1)) {
            consumed.incrementAndGet();
        } else if (round > nextOfKey.get(key)) {
            inversions.incrementAndGet();
        }
        queuesConsumed.add(message.getQueueId());
    }

    private DefaultMQPushConsumer consumer(Env env, String topic) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(env.name("g"));
        consumer.setConsumeThreadMax(16);
        consumer.setConsumeThreadMin(16);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(this::handle);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        return consumer;
    }

    private static DefaultMQProducer slowProducer(Env env) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer(env.name("slow"));
        producer.setNamesrvAddr(Env.NAMESRV_ADDR);
        producer.setInstanceName(env.name("slow"));
        producer.setPollNameServerInterval(ROUTE_S * 1000);
        producer.start();
        env.defer(producer::shutdown);
        return producer;
    }
}
