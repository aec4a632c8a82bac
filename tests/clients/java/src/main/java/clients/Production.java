package clients;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** What applications do every day, with the settings of a production cluster: see Tenant. */
final class Production {
    private static final int COUNT = 60;
    private static final int WAIT_S = 60;
    private static final int RETRIES = 2;

    private Production() {
    }

    static Map<String, Job> jobs() {
        return Map.of("ProductionPlain", Production::plain, "ProductionOrdered", Production::ordered,
            "ProductionTransactions", Production::transactions, "ProductionDelayed", Production::delayed,
            "ProductionRetries", Production::retries, "ProductionRequestReply", Production::requestReply);
    }

    /** Sends, consumerProgress, and a reset of a running consumer. */
    private static String plain(Env env) throws Exception {
        Tenant tenant = new Tenant(env);
        DefaultMQProducer producer = tenant.producer();
        Set<String> sent = new HashSet<>(), brokers = new HashSet<>();
        for (int i = 0; i < COUNT; i++) {
            brokers.add(Env.sendOk(producer, Env.message(Tenant.TOPIC, "", "m" + i)).getMessageQueue().getBrokerName());
            sent.add("m" + i);
        }
        Env.check(brokers.size() == 3, "stored at %s", brokers);
        producer.send(List.of(Env.message(Tenant.TOPIC, "", "batch1"), Env.message(Tenant.TOPIC, "", "batch2")));
        sent.addAll(List.of("batch1", "batch2"));
        try {
            throw new AssertionError("a topic was created: " + producer.send(Env.message("unknown", "", "x")));
        } catch (MQClientException expected) {
            env.log("refused: %s", expected.getMessage());
        }
        Tally tally = new Tally();
        tenant.listen(message -> tally.add(Env.id(message)) > 0);
        env.await("all messages", WAIT_S, () -> tally.hasAll(sent));
        awaitProgress(env, tenant, sent.size());
        long start = System.nanoTime();
        tenant.admin.resetOffsetByTimestamp(tenant.full(Tenant.TOPIC), tenant.full(Tenant.GROUP), 0, true);
        env.await("all a second time", WAIT_S, () -> sent.stream().allMatch(id -> tally.count(id) >= 2));
        long seconds = (System.nanoTime() - start) / 1_000_000_000L;
        awaitProgress(env, tenant, sent.size());
        return sent.size() + " messages on three groups, no lag, and all again " + seconds + " s after a reset";
    }

    /** The call behind consumerProgress, which finds the brokers by the group's retry topic. */
    private static void awaitProgress(Env env, Tenant tenant, int consumed) throws Exception {
        env.await("consumerProgress shows no lag", WAIT_S, () -> {
            var stats = tenant.admin.examineConsumeStats(tenant.full(Tenant.GROUP));
            long sum = stats.getOffsetTable().values().stream().mapToLong(row -> row.getConsumerOffset()).sum();
            Env.check(sum == consumed && stats.computeTotalDiff() == 0, "consumed %d, lag %d", sum, stats.computeTotalDiff());
            return true;
        });
    }

    /** Order by key; one message can never be handled, and becomes a dead letter. */
    private static String ordered(Env env) throws Exception {
        int keys = 6;
        String poison = "0-3";
        Tenant tenant = new Tenant(env);
        DefaultMQProducer producer = tenant.producer();
        for (int i = 0; i < COUNT; i++) {
            Message message = Env.message(Tenant.TOPIC, "", i % keys + "-" + i / keys);
            producer.send(message, (queues, m, key) -> queues.get((Integer) key % queues.size()), i % keys);
        }
        List<String> handled = new CopyOnWriteArrayList<>();
        Tally tries = new Tally();
        DefaultMQPushConsumer consumer = tenant.consumer();
        consumer.setMaxReconsumeTimes(RETRIES);
        consumer.setSuspendCurrentQueueTimeMillis(100);
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            String id = Env.id(messages.get(0));
            tries.add(id);
            if (id.equals(poison)) {
                return ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
            }
            handled.add(id);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        env.await("all but one", WAIT_S, () -> handled.size() >= COUNT - 1);
        for (int key = 0; key < keys; key++) {
            String prefix = key + "-";
            List<String> wanted = new ArrayList<>(IntStream.range(0, COUNT / keys).mapToObj(i -> prefix + i).toList());
            wanted.remove(poison);
            Env.check(handled.stream().filter(id -> id.startsWith(prefix)).toList().equals(wanted), "came as %s", handled);
        }
        tenant.awaitDeadLetter(poison);
        Env.check(tries.count(poison) == RETRIES + 1, "the dead letter was tried %d times", tries.count(poison));
        return keys + " keys in order, and a dead letter after " + tries.count(poison) + " tries";
    }

    private static String transactions(Env env) throws Exception {
        Tenant tenant = new Tenant(env);
        Set<String> checked = ConcurrentHashMap.newKeySet();
        TransactionMQProducer producer = new TransactionMQProducer("senders", Tenant.key("app"));
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
                return message.getKeys().contains("late") ? LocalTransactionState.UNKNOW : decision(message);
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                checked.add(message.getKeys());
                return decision(message);
            }

            private LocalTransactionState decision(Message message) {
                boolean commits = message.getKeys().startsWith("commit");
                return commits ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
            }
        });
        tenant.start(producer);
        Set<String> committed = new HashSet<>(), late = new HashSet<>();
        for (String kind : List.of("rollback", "rollback-late", "commit", "commit-late")) {
            for (int i = 0; i < 6; i++) { // one for each queue
                producer.sendMessageInTransaction(Env.message(Tenant.TOPIC, "", kind + i), null);
                if (kind.startsWith("commit")) {
                    committed.add(kind + i);
                }
                if (kind.endsWith("late")) {
                    late.add(kind + i);
                }
            }
        }
        Tally tally = new Tally();
        tenant.listen(message -> tally.add(Env.id(message)) > 0);
        env.await("the checks", WAIT_S, () -> checked.containsAll(late));
        env.await("the committed messages", WAIT_S, () -> tally.hasAll(committed));
        long stored = tenant.stored(tenant.full(Tenant.TOPIC));
        Env.check(stored == committed.size(), "%d are visible, and %d were committed", stored, committed.size());
        return committed.size() + " committed messages came, half of them after a check, and no other";
    }

    private static String delayed(Env env) throws Exception {
        int level = 6, delayMs = 2000;
        Tenant tenant = new Tenant(env);
        Map<String, Long> due = new ConcurrentHashMap<>(), came = new ConcurrentHashMap<>();
        tenant.listen(message -> {
            came.putIfAbsent(Env.id(message), System.currentTimeMillis());
            return true;
        });
        DefaultMQProducer producer = tenant.producer();
        for (MessageQueue queue : producer.fetchPublishMessageQueues(Tenant.TOPIC)) {
            Message message = Env.message(Tenant.TOPIC, "", "m" + due.size());
            if (queue.getQueueId() == 0) {
                message.setDelayTimeLevel(level);
            } else {
                message.getProperties().put("TIMER_DELAY_MS", Integer.toString(delayMs)); // 4.9 has no setter
            }
            due.put(message.getKeys(), System.currentTimeMillis() + delayMs);
            producer.send(message, queue);
        }
        env.await("the delayed messages", WAIT_S, () -> came.keySet().equals(due.keySet()));
        due.forEach((id, at) -> Env.check(came.get(id) >= at, "%s came %d ms early", id, at - came.get(id)));
        return due.size() + " messages with a delay level or a timer came, none early";
    }

    private static String retries(Env env) throws Exception {
        Tenant tenant = new Tenant(env);
        DefaultMQProducer producer = tenant.producer();
        for (String id : List.of("good", "flaky", "poison")) {
            Env.sendOk(producer, Env.message(Tenant.TOPIC, "", id));
        }
        Tally tries = new Tally();
        Set<String> topics = ConcurrentHashMap.newKeySet();
        tenant.listen(RETRIES, message -> {
            topics.add(message.getTopic());
            int count = tries.add(Env.id(message));
            return Env.id(message).equals("good") || Env.id(message).equals("flaky") && count > 1;
        });
        tenant.awaitDeadLetter("poison");
        env.await("the retry", WAIT_S, () -> tries.count("good") > 0 && tries.count("flaky") > 1);
        List<Integer> counts = List.of(tries.count("good"), tries.count("flaky"), tries.count("poison"));
        Env.check(counts.equals(List.of(1, 2, RETRIES + 1)), "tries: %s", counts);
        Env.check(topics.equals(Set.of(Tenant.TOPIC)), "the listener saw the topics %s", topics);
        return "one message came again, and one is a dead letter after " + (RETRIES + 1) + " tries";
    }

    /** The client puts its namespace before the name of the reply topic too, so that topic has to be created. */
    private static String requestReply(Env env) throws Exception {
        Tenant tenant = new Tenant(env);
        String cluster = tenant.admin.examineBrokerClusterInfo().getClusterAddrTable().keySet().iterator().next();
        tenant.createTopic(cluster + "_REPLY_TOPIC");
        RequestReply.serve(env, tenant.consumer(), Tenant.TOPIC, tenant.producer());
        DefaultMQProducer requester = tenant.producer();
        for (int i = 0; i < 12; i++) {
            RequestReply.ask(requester, Tenant.TOPIC, "q" + i);
        }
        return "12 requests on three groups got their replies";
    }
}
