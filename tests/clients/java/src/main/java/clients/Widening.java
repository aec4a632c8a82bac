package clients;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/**
 * A topic goes from 4 to 16 queues under ordered load, and no key overtakes itself. Two producers send the same keys in
 * turn, and one keeps the old route for the whole grace. The consumer stands still on the old queues until it has asked
 * for the messages of each new one: a broker that hands them out fails, however fast or slow the machine is.
 */
final class Widening implements Job, RPCHook {
    private static final int KEYS = 32;
    private static final int OLD = 4;
    private static final int WIDE = 16;
    private static final int GRACE_S = 6;
    private static final int PULL_MESSAGE = 11;

    private final AtomicIntegerArray nextOfKey = new AtomicIntegerArray(KEYS);
    private final AtomicInteger consumed = new AtomicInteger();
    private final AtomicInteger inversions = new AtomicInteger();
    private final Set<Integer> queuesWritten = ConcurrentHashMap.newKeySet();
    /** For each queue, how often its first message was asked for since it is there. */
    private final AtomicIntegerArray firstAskedFor = new AtomicIntegerArray(WIDE);
    private final CompletableFuture<Void> oldQueuesGoOn = new CompletableFuture<>();
    private DefaultMQProducer informed;
    private DefaultMQProducer outdated;
    private int rounds;

    @Override
    public int timeoutSeconds() {
        return 200;
    }

    @Override
    public String run(Env env) throws Exception {
        String topic = env.topic("t", OLD);
        DefaultMQPushConsumer consumer = consumer(env, topic);
        env.defer(() -> oldQueuesGoOn.complete(null));
        informed = env.producer();
        outdated = producerThatKeepsItsRoutes(env);
        env.await("two rounds are sent", 60, () -> sendRound(topic) && rounds == 2);
        env.await("the first is consumed", 60, () -> consumed.get() == KEYS);

        long begunMs = System.currentTimeMillis();
        widen(env, topic);
        env.await("all queues are written", GRACE_S + 60, () -> sendRound(topic) && queuesWritten.size() == WIDE);
        long switchMs = System.currentTimeMillis() - begunMs; // a slow machine only makes it longer
        env.await("each new queue was pulled in vain", 60, () -> {
            consumer.resume(); // takes new queues now, not within 20 s
            return inversions.get() > 0 || IntStream.range(OLD, WIDE).allMatch(queue -> firstAskedFor.get(queue) > 1);
        });

        oldQueuesGoOn.complete(null);
        env.await("all is consumed", 60, () -> inversions.get() > 0 || consumed.get() == rounds * KEYS);
        Env.check(inversions.get() == 0, "%d messages came too early", inversions.get());
        Env.check(switchMs >= GRACE_S * 1000, "keys moved after %d ms, within the grace", switchMs);
        return consumed + " messages of " + KEYS + " keys, 0 inversions";
    }

    private static void widen(Env env, String topic) throws Exception {
        String cluster = env.admin().examineTopicRouteInfo(topic).getBrokerDatas().get(0).getCluster();
        Process verb = new ProcessBuilder(Env.setting("LEDGERMQ_BIN", "") + "/mqadmin", "updateTopic", "-c", cluster,
            "-t", topic, "-r", "" + WIDE, "-w", "" + WIDE, "--grace", "" + GRACE_S).redirectErrorStream(true).start();
        String said = new String(verb.getInputStream().readAllBytes());
        Env.check(verb.waitFor() == 0, "updateTopic: %s", said);
    }

    private boolean sendRound(String topic) throws Exception {
        for (int key = 0; key < KEYS; key++) {
            boolean graceIsOver = queuesWritten.size() > OLD;
            DefaultMQProducer producer = graceIsOver || (rounds + key) % 2 == 0 ? informed : outdated;
            var sent = producer.send(Env.message(topic, "", key + ":" + rounds), new SelectMessageQueueByHash(), key);
            queuesWritten.add(sent.getMessageQueue().getQueueId());
        }
        rounds++;
        return true;
    }

    private void handle(MessageExt message) {
        String[] id = Env.id(message).split(":");
        int key = Integer.parseInt(id[0]);
        int round = Integer.parseInt(id[1]);
        if (round > 0 && message.getQueueId() < OLD) {
            oldQueuesGoOn.join();
        }
        if (nextOfKey.compareAndSet(key, round, round + 1)) {
            consumed.incrementAndGet();
        } else if (round > nextOfKey.get(key)) {
            inversions.incrementAndGet();
        }
    }

    @Override
    public void doBeforeRequest(String address, RemotingCommand request) {
        if (request.getCode() != PULL_MESSAGE) {
            return;
        }
        request.makeCustomHeaderToNet();
        Map<String, String> fields = request.getExtFields();
        int queue = Integer.parseInt(fields.get("queueId"));
        if (queuesWritten.contains(queue) && fields.get("queueOffset").equals("0")) {
            firstAskedFor.incrementAndGet(queue);
        }
    }

    @Override
    public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {
    }

    private DefaultMQPushConsumer consumer(Env env, String topic) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(env.name("g"), this);
        consumer.setPersistConsumerOffsetInterval(500);
        consumer.setConsumeThreadMax(WIDE);
        consumer.setConsumeThreadMin(WIDE);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            messages.forEach(this::handle);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        return consumer;
    }

    private static DefaultMQProducer producerThatKeepsItsRoutes(Env env) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer(env.name("slow"));
        producer.setNamesrvAddr(Env.NAMESRV_ADDR);
        producer.setInstanceName(env.name("slow"));
        producer.setPollNameServerInterval(Integer.MAX_VALUE);
        producer.start();
        env.defer(producer::shutdown);
        return producer;
    }
}
