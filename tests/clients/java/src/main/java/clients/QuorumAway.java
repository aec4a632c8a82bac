package clients;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * Consumers with a backlog start, leave and take queues over while their broker group has no quorum, directly and through
 * mqspool. None may skip a message. They have the default CONSUME_FROM_LAST_OFFSET, with which a client that mistakes a
 * failed offset query for "no offset" jumps to the end. The job has a cluster of its own. For LedgerMQ only.
 */
final class QuorumAway implements Job {
    /** Java waits 3 s for most answers and 5 s for an offset; brokers hold a request for 2.5 s. */
    private static final List<Integer> AWAY_S = List.of(1, 3, 8, 15);
    private static final int QUEUES = 2;
    private static final int PER_QUEUE = 20;
    private static final int COMMITTED = 5;
    private static final int WAIT_S = 120;

    private Env env;
    private String topic;
    private String master;
    private DefaultMQAdminExt admin;
    private List<MessageQueue> queues;
    private final Set<String> backlog = new HashSet<>();
    private final Map<String, Tally> received = new TreeMap<>();
    private final Map<DefaultLitePullConsumer, Tally> pollers = new HashMap<>();

    /** Delays a client's offset queries until the outage has begun. It changes no request and no answer. */
    private static final class OffsetQueryGate implements RPCHook {
        private static final int QUERY_CONSUMER_OFFSET = 14;
        final CompletableFuture<Void> reached = new CompletableFuture<>();
        final CompletableFuture<Void> open = new CompletableFuture<>();
        private final String topic;

        OffsetQueryGate(String topic) {
            this.topic = topic;
        }

        @Override
        public void doBeforeRequest(String address, RemotingCommand request) {
            if (request.getCode() != QUERY_CONSUMER_OFFSET) {
                return;
            }
            request.makeCustomHeaderToNet();
            if (topic.equals(request.getExtFields().get("topic"))) {
                reached.complete(null);
                open.join();
            }
        }

        @Override
        public void doAfterResponse(String address, RemotingCommand request, RemotingCommand response) {
        }
    }

    @Override
    public int timeoutSeconds() {
        return 4 * WAIT_S;
    }

    @Override
    public String run(Env given) throws Exception {
        env = given;
        env.closeSideBySide();
        storeBacklog();
        List<Future<?>> pending = new ArrayList<>();
        for (int seconds : AWAY_S) {
            List<Callable<?>> duringOutage = new ArrayList<>();
            for (String way : List.of("NAMESRV_ADDR", "SPOOL_ADDR")) {
                env.useNamesrvAddr(Env.setting(way, ""));
                String name = seconds + (way.equals("SPOOL_ADDR") ? "s-spool" : "s-direct");
                duringOutage.add(takeOver(name));
                duringOutage.addAll(replace(name));
                duringOutage.add(assign(name));
            }
            env.runHook("QUORUM_AWAY_CMD");
            duringOutage.forEach(step -> pending.add(Env.inBackground(step)));
            Thread.sleep(seconds * 1000L);
            env.runHook("QUORUM_BACK_CMD");
        }
        for (Future<?> step : pending) {
            step.get();
        }
        env.await("every group has its whole backlog", WAIT_S, () -> {
            pollers.forEach((consumer, tally) -> consumer.poll(1).forEach(message -> tally.add(Env.id(message))));
            Map<String, Integer> missing = new TreeMap<>();
            received.forEach((name, tally) -> missing.put(name, tally.missingOf(backlog).size()));
            missing.values().removeIf(count -> count == 0);
            Env.check(missing.isEmpty(), "of %d messages these groups lack: %s", backlog.size(), missing);
            return true;
        });
        received.forEach((name, tally) -> Env.check(tally.unwanted(backlog).isEmpty(), "%s went back before its offset", name));
        return received.size() + " groups got their whole backlog through outages of " + AWAY_S + " s";
    }

    private void storeBacklog() throws Exception {
        topic = env.topic("t", QUEUES);
        admin = env.admin();
        master = admin.examineTopicRouteInfo(topic).getBrokerDatas().get(0).getBrokerAddrs().get(0L);
        DefaultMQProducer producer = env.producer();
        producer.setSendMsgTimeout(WAIT_S * 1000);
        queues = producer.fetchPublishMessageQueues(topic);
        for (MessageQueue queue : queues) {
            for (int i = 0; i < PER_QUEUE; i++) {
                String id = queue.getQueueId() + "-" + i;
                producer.send(Env.message(topic, "", id), queue);
                if (i >= COMMITTED) {
                    backlog.add(id);
                }
            }
        }
    }

    /** A new group that has consumed the first messages of each queue. */
    private String group(String name) throws Exception {
        String group = env.name(name);
        received.put(name, new Tally());
        env.await("offsets of " + name, WAIT_S, () -> {
            for (MessageQueue queue : queues) {
                admin.updateConsumeOffset(master, group, queue, COMMITTED);
            }
            return true;
        });
        return group;
    }

    private DefaultMQPushConsumer consumer(String group, Tally tally, RPCHook hook) throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(group, hook);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> tally.add(Env.id(message)));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        return consumer;
    }

    /** A member that has all queues, and whose listener never returns. */
    private DefaultMQPushConsumer idleOwner(String group) throws Exception {
        DefaultMQPushConsumer owner = consumer(group, new Tally(), null);
        owner.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            new CompletableFuture<ConsumeConcurrentlyStatus>().join());
        owner.start();
        env.await("the first member has all queues", WAIT_S, () -> Env.owned(owner, topic).size() == QUEUES);
        return owner;
    }

    /** A member starts, is given a queue, and asks for its offset during the outage, in which the other member leaves. */
    private Callable<?> takeOver(String round) throws Exception {
        String name = round + "-rebalance", group = group(name);
        DefaultMQPushConsumer leaves = idleOwner(group);
        OffsetQueryGate gate = new OffsetQueryGate(topic);
        env.defer(() -> gate.open.complete(null));
        Future<?> started = Env.inBackground(start(consumer(group, received.get(name), gate)));
        env.await("the second member asks for an offset", WAIT_S, gate.reached::isDone);
        return () -> {
            gate.open.complete(null);
            leaves.shutdown();
            return started.get();
        };
    }

    /** The only member leaves during the outage, and another one starts. */
    private List<Callable<?>> replace(String round) throws Exception {
        String name = round + "-replace", group = group(name);
        DefaultMQPushConsumer leaves = idleOwner(group);
        return List.of(start(consumer(group, received.get(name), null)), () -> {
            leaves.shutdown();
            return null;
        });
    }

    /** A lite pull consumer is assigned its queues during the outage. */
    private Callable<?> assign(String round) throws Exception {
        String name = round + "-assign";
        DefaultLitePullConsumer consumer = env.litePullConsumer(group(name));
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET);
        consumer.start();
        env.await("the lite pull consumer knows the broker", WAIT_S, () -> consumer.offsetForTimestamp(queues.get(0), 0L) == 0);
        pollers.put(consumer, received.get(name));
        return () -> {
            consumer.assign(queues);
            return null;
        };
    }

    private static Callable<?> start(DefaultMQPushConsumer consumer) {
        return () -> {
            consumer.start();
            return null;
        };
    }
}
