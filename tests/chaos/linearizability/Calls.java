// The calls whose history is checked, made by RocketMQ's unmodified Java client at a replica of the caller's choice.
// Each returns its result as the history spells it (history.go), and throws if it has none. None is retried.
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.impl.CommunicationMode;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.client.impl.consumer.PullResultExt;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.common.sysflag.MessageSysFlag;
import org.apache.rocketmq.common.sysflag.PullSysFlag;
import org.apache.rocketmq.remoting.netty.NettyClientConfig;
import org.apache.rocketmq.remoting.protocol.*;
import org.apache.rocketmq.remoting.protocol.body.LockBatchRequestBody;
import org.apache.rocketmq.remoting.protocol.body.UnlockBatchRequestBody;
import org.apache.rocketmq.remoting.protocol.header.*;

final class Calls {
    static final String APPENDS = "history_appends", OFFSETS = "history_offsets", DECISIONS = "history_decisions";
    static final String GROUP = "history", BROKER = "RaftNode00";
    static final int TIMEOUT_MS = 2000;
    static final int PULL_MESSAGES = 32;
    static final int TRANSACTION_STATUS = 30004;

    /** An acknowledged half message. */
    record Half(String body, int queue, long position, long tableOffset) {}

    private final MQClientAPIImpl api;
    volatile String replica;

    /** Each instance has connections of its own. */
    Calls(String namesrv) {
        NettyClientConfig netty = new NettyClientConfig();
        netty.setClientWorkerThreads(1);
        netty.setConnectTimeoutMillis(TIMEOUT_MS);
        api = new MQClientAPIImpl(netty, null, null, new ClientConfig());
        api.updateNameServerAddressList(namesrv);
        api.start();
    }

    /** Returns the addresses in the route, in an order that does not depend on who leads. */
    List<String> replicas() throws Exception {
        return api.getTopicRouteInfoFromNameServer(APPENDS, TIMEOUT_MS).getBrokerDatas().get(0).getBrokerAddrs().values()
            .stream().distinct().sorted().toList();
    }

    private SendResult send(Message message, int queue, int flags) throws Exception {
        MessageClientIDSetter.setUniqID(message);
        SendMessageRequestHeader header = new SendMessageRequestHeader();
        header.setProducerGroup(GROUP);
        header.setTopic(message.getTopic());
        header.setDefaultTopic("TBW102");
        header.setDefaultTopicQueueNums(4);
        header.setQueueId(queue);
        header.setSysFlag(flags);
        header.setBornTimestamp(System.currentTimeMillis());
        header.setFlag(0);
        header.setProperties(MessageDecoder.messageProperties2String(message.getProperties()));
        SendResult result = api.sendMessage(replica, BROKER, message, header, TIMEOUT_MS, CommunicationMode.SYNC, null, null);
        if (result.getSendStatus() != SendStatus.SEND_OK)
            throw new MQBrokerException(ResponseCode.SYSTEM_ERROR, result.toString());
        return result;
    }

    String append(String topic, int queue, String body) throws Exception {
        return "" + send(new Message(topic, body.getBytes(StandardCharsets.UTF_8)), queue, 0).getQueueOffset();
    }

    String maxOffset(int queue) throws Exception {
        return "" + api.getMaxOffset(replica, new MessageQueue(APPENDS, BROKER, queue), TIMEOUT_MS);
    }

    private PullResultExt pullOnce(String topic, int queue, long from) throws Exception {
        PullMessageRequestHeader header = new PullMessageRequestHeader();
        header.setConsumerGroup(GROUP);
        header.setTopic(topic);
        header.setQueueId(queue);
        header.setQueueOffset(from);
        header.setMaxMsgNums(PULL_MESSAGES);
        header.setSysFlag(PullSysFlag.buildSysFlag(false, false, true, false));
        header.setCommitOffset(0L);
        header.setSuspendTimeoutMillis(0L);
        header.setSubscription("*");
        header.setSubVersion(0L);
        header.setExpressionType("TAG");
        return (PullResultExt) api.pullMessage(replica, header, TIMEOUT_MS, CommunicationMode.SYNC, null);
    }

    private static List<String> bodies(PullResultExt result) {
        byte[] bytes = result.getMessageBinary();
        return bytes == null ? List.of() : MessageDecoder.decodes(java.nio.ByteBuffer.wrap(bytes)).stream()
            .map(message -> new String(message.getBody(), StandardCharsets.UTF_8)).toList();
    }

    String pull(int queue, long from) throws Exception {
        PullResultExt result = pullOnce(APPENDS, queue, from);
        return result.getMaxOffset() + ":" + bodies(result).stream().map(body -> body + ",").collect(Collectors.joining());
    }

    String commitOffset(String group, long offset) throws Exception {
        UpdateConsumerOffsetRequestHeader header = new UpdateConsumerOffsetRequestHeader();
        header.setConsumerGroup(group);
        header.setTopic(OFFSETS);
        header.setQueueId(0);
        header.setCommitOffset(offset);
        header.setBrokerName(BROKER);
        api.updateConsumerOffset(replica, header, TIMEOUT_MS);
        return "ok";
    }

    String queryOffset(String group) throws Exception {
        QueryConsumerOffsetRequestHeader header = new QueryConsumerOffsetRequestHeader();
        header.setConsumerGroup(group);
        header.setTopic(OFFSETS);
        header.setQueueId(0);
        header.setSetZeroIfNotFound(false);
        header.setBrokerName(BROKER);
        try {
            return "" + api.queryConsumerOffset(replica, header, TIMEOUT_MS);
        } catch (MQBrokerException refused) {
            if (refused.getResponseCode() != ResponseCode.QUERY_NOT_FOUND)
                throw refused;
            return "none";
        }
    }

    String lock(String group, String client) throws Exception {
        LockBatchRequestBody body = new LockBatchRequestBody();
        body.setConsumerGroup(group);
        body.setClientId(client);
        body.setMqSet(Set.of(new MessageQueue(OFFSETS, BROKER, 0)));
        return api.lockBatchMQ(replica, body, TIMEOUT_MS).isEmpty() ? "refused" : "ok";
    }

    String unlock(String group, String client) throws Exception {
        UnlockBatchRequestBody body = new UnlockBatchRequestBody();
        body.setConsumerGroup(group);
        body.setClientId(client);
        body.setMqSet(Set.of(new MessageQueue(OFFSETS, BROKER, 0)));
        api.unlockBatchMQ(replica, body, TIMEOUT_MS, false);
        return "ok";
    }

    /** The broker does not check back on it for a day, so only the recorded calls decide it. */
    Half begin(int queue, String body) throws Exception {
        Message message = new Message(DECISIONS, body.getBytes(StandardCharsets.UTF_8));
        MessageAccessor.putProperty(message, MessageConst.PROPERTY_TRANSACTION_PREPARED, "true");
        MessageAccessor.putProperty(message, MessageConst.PROPERTY_PRODUCER_GROUP, GROUP);
        MessageAccessor.putProperty(message, MessageConst.PROPERTY_CHECK_IMMUNITY_TIME_IN_SECONDS, "86400");
        SendResult result = send(message, queue, MessageSysFlag.TRANSACTION_PREPARED_TYPE);
        return new Half(body, queue, MessageDecoder.decodeMessageId(result.getOffsetMsgId()).getOffset(), result.getQueueOffset());
    }

    // The client sends its decisions one-way and cannot ask for an outcome, so these two use its transport directly.
    private RemotingCommand invoke(int code, Half half, int decision) throws Exception {
        EndTransactionRequestHeader header = new EndTransactionRequestHeader();
        header.setProducerGroup(GROUP);
        header.setCommitLogOffset(half.position());
        header.setTranStateTableOffset(half.tableOffset());
        header.setCommitOrRollback(decision);
        return api.getRemotingClient().invokeSync(replica, RemotingCommand.createRequestCommand(code, header), TIMEOUT_MS);
    }

    String decide(Half half, boolean commits) throws Exception {
        RemotingCommand response = invoke(RequestCode.END_TRANSACTION, half,
            commits ? MessageSysFlag.TRANSACTION_COMMIT_TYPE : MessageSysFlag.TRANSACTION_ROLLBACK_TYPE);
        if (response.getCode() == ResponseCode.SUCCESS)
            return "ok";
        if (response.getCode() == ResponseCode.ILLEGAL_OPERATION)
            return "refused";
        if (String.valueOf(response.getRemark()).startsWith("no such transaction"))
            return "missing";
        throw new MQBrokerException(response.getCode(), response.getRemark());
    }

    String outcome(Half half) throws Exception {
        RemotingCommand response = invoke(TRANSACTION_STATUS, half, MessageSysFlag.TRANSACTION_NOT_TYPE);
        if (response.getCode() != ResponseCode.SUCCESS)
            throw new MQBrokerException(response.getCode(), response.getRemark());
        return (String) RemotingSerializable.decode(response.getBody(), java.util.Map.class).get("outcome");
    }

    /** Returns how often the message is in its queue, or null if one pull did not reach the queue's end. */
    String copies(Half half) throws Exception {
        PullResultExt result = pullOnce(DECISIONS, half.queue(), 0);
        return result.getNextBeginOffset() < result.getMaxOffset() ? null
            : "" + bodies(result).stream().filter(half.body()::equals).count();
    }
}
