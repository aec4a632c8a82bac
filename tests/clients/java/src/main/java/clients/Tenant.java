package clients;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Predicate;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * An application on a production cluster: three broker groups that want keys and create neither topics nor consumer
 * groups. The user "admin" creates one topic and one group in a namespace of the job's own. The clients have that
 * namespace and the key of the ordinary user "app".
 */
final class Tenant {
    static final String TOPIC = "orders";
    static final String GROUP = "billing";
    private static final int WAIT_S = 60;

    final DefaultMQAdminExt admin;
    private final Env env;
    private final String namespace;
    private final List<String> masters = new ArrayList<>();

    Tenant(Env env) throws Exception {
        this.env = env;
        namespace = env.name("ns");
        env.closeSideBySide();
        admin = env.admin(false, key("admin"));
        env.await("three masters", WAIT_S, () -> {
            masters.clear();
            admin.examineBrokerClusterInfo().getBrokerAddrTable().values().forEach(b -> masters.add(b.getBrokerAddrs().get(0L)));
            return masters.size() == 3 && !masters.contains(null);
        });
        createTopic(TOPIC);
        createGroup();
    }

    static RPCHook key(String user) {
        return new AclClientRPCHook(new SessionCredentials(user, Env.setting(user.toUpperCase() + "_SECRET", "")));
    }

    /** The name that brokers and operators see. */
    String full(String name) {
        return namespace + "%" + name;
    }

    void createTopic(String name) throws Exception {
        for (String master : masters) {
            admin.createAndUpdateTopicConfig(master, new TopicConfig(full(name), 2, 2, 6));
        }
        env.await("route of " + name, WAIT_S, () -> admin.examineTopicRouteInfo(full(name)).getQueueDatas().size() == 3);
    }

    /** SubscriptionGroupConfig is in another package in each version of the client. */
    private void createGroup() throws Exception {
        Method create = Arrays.stream(DefaultMQAdminExt.class.getMethods())
            .filter(method -> method.getName().equals("createAndUpdateSubscriptionGroupConfig")).findFirst().orElseThrow();
        Object config = create.getParameterTypes()[1].getConstructor().newInstance();
        config.getClass().getMethod("setGroupName", String.class).invoke(config, full(GROUP));
        for (String master : masters) {
            create.invoke(admin, master, config);
        }
    }

    DefaultMQProducer producer() throws Exception {
        return start(new DefaultMQProducer("senders", key("app")));
    }

    DefaultMQProducer start(DefaultMQProducer producer) throws Exception {
        producer.setNamespace(namespace);
        producer.setSendMsgTimeout(WAIT_S * 1000);
        return env.started(producer);
    }

    /** Subscribed to TOPIC; the job adds a listener and starts it. */
    DefaultMQPushConsumer consumer() throws Exception {
        DefaultMQPushConsumer consumer = env.pushConsumer(GROUP, key("app"));
        consumer.setNamespace(namespace);
        consumer.setPersistConsumerOffsetInterval(1000);
        consumer.subscribe(TOPIC, "*");
        return consumer;
    }

    void listen(Predicate<MessageExt> handled) throws Exception {
        listen(-1, handled);
    }

    /** A message for which handled is false comes again, up to maxRetries times; -1 is the client's default. */
    void listen(int maxRetries, Predicate<MessageExt> handled) throws Exception {
        DefaultMQPushConsumer consumer = consumer();
        consumer.setMaxReconsumeTimes(maxRetries);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            handled.test(messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        consumer.start();
    }

    /** How many messages all queues of a topic have. */
    long stored(String fullName) throws Exception {
        return admin.examineTopicStats(fullName).getOffsetTable().values().stream().mapToLong(row -> row.getMaxOffset()).sum();
    }

    /** Waits until this message, and no other, is in the group's dead-letter topic. */
    void awaitDeadLetter(String id) throws Exception {
        String topic = "%DLQ%" + full(GROUP);
        env.await("the dead letter", WAIT_S, () -> !admin.queryMessage(topic, id, 8, 0, Long.MAX_VALUE).getMessageList().isEmpty());
        Env.check(stored(topic) == 1, "%d dead letters", stored(topic));
    }
}
