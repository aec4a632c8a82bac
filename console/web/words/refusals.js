// Chinese for the sentences with which the console and the brokers refuse what a form has sent. The first that fits
// counts. {field} is replaced by the field's label, and {cause} is translated in turn. tests/console/words.py finds
// each English sentence in the servers' source.

export default {
    // ---- names ----
    'a {field}\'s name has 1 to {max} of a-z A-Z 0-9 % | _ -': '名称须为 1 至 {max} 个字符，只能含 a-z A-Z 0-9 % | _ -。',
    '{field}: a name of 1 to {max} bytes is wanted': '{field}：名称须为 1 至 {max} 字节。',
    '{field}: a name has 1 to {max} ASCII characters, without blanks and commas':
        '{field}：名称须为 1 至 {max} 个 ASCII 字符，不含空格和逗号。',
    '{broker} has the topic {name} already, and it may be in use: {advice}':
        '{broker} 上已有主题 {name}，且可能正在使用。把它加到其他 Broker 组会改变 Key 的分布，请用 mqadmin 操作。',
    '{broker} has the {field} {name} already': '{broker} 上已有{field} {name}。',
    '{name} exists already on {broker}': '{broker} 上已有 {name}。',
    'no broker has the {field} {name}': '没有任何 Broker 拥有{field} {name}。',
    'no broker has such a {field}': '没有任何 Broker 拥有该{field}。',
    'no nameserver knows such a broker': 'NameServer 中没有这个 Broker。',
    'no nameserver knows a broker named {name}': 'NameServer 中没有名为 {name} 的 Broker。',
    'no nameserver knows a broker group named {name}': 'NameServer 中没有名为 {name} 的 Broker 组。',
    'topic {name} is not known at {address}': 'NameServer {address} 上没有主题 {name}。',
    'group {name} does not exist': '消费组 {name} 不存在。',
    'group {name} has no offsets': '消费组 {name} 没有任何位点。',

    // ---- numbers and settings ----
    '{field}: a whole number from {min} to {max} is wanted': '{field}：须为 {min} 至 {max} 的整数。',
    '{field}: a number from {min} to {max} is wanted': '{field}：须为 {min} 至 {max} 的数字。',
    '{field}: a text of at most {max} bytes is wanted': '{field}：最多 {max} 字节。',
    '{field}: a list of up to {max} items is wanted': '{field}：最多 {max} 项。',
    '{field}: no such setting of a topic, or no such value': '{field}：主题没有这项配置，或取值无效。',
    '{field} must be a whole number from 0 (no limit) to {max} in plain digits{size}, not "{text}"':
        '{field}：须为 0（不限）至 {max} 的整数，不能是“{text}”。',
    'give at least one of messagesPerSecond, bytesPerSecond and connections': '请至少填写一项限额。',
    'only a user can have a limit on connections': '只有用户可以限制连接数。',
    'the topic is static: only updateStaticTopic adds queues': '这是静态主题，只能用 mqadmin updateStaticTopic 增加队列。',
    'keep and discard exclude each other': '不能同时选择保留和放弃。',
    'ordered: broker group {broker} has no topic {name}': 'Broker 组 {broker} 上没有主题 {name}。',
    '{name}: attribute "{text}": {cause}': '属性“{text}”：{cause}',
    'unsupported key': '没有这个属性。',
    'must be a number of hours, a number with m, h or d, forever, or -1 for the broker\'s default':
        '须为小时数、带 m、h 或 d 的数字、forever，或表示 Broker 默认值的 -1。',
    'must be {values}': '须为 {values}。',

    // ---- users and rules ----
    'subject must be User:NAME or Role:NAME': '须写作 User:名称 或 Role:名称。',
    'actions: a rule needs a list of them': '请至少选择一项操作。',
    'resource "{text}" is neither * nor Topic:, Group:, Cluster: or Namespace: with a name':
        '资源“{text}”须为 *，或 Topic:、Group:、Cluster:、Namespace: 加名称。',
    'resource "{text}": a name has up to {max} ASCII characters, no blank or comma, * only at its end':
        '资源“{text}”：名称最多 {max} 个 ASCII 字符，不含空格和逗号，* 只能在末尾。',
    'source "{text}" is neither an IP address nor a range like 10.1.0.0/16 or 2001:db8::/32':
        '“{text}”不是 IP 地址，也不是 10.1.0.0/16 或 2001:db8::/32 这样的网段。',

    // ---- messages ----
    'the property {name} is reserved{cause}': '属性 {name} 是保留属性。{cause}',
    ': give it as the tag': '请改填 Tag。',
    ': give it as the keys': '请改填 Key。',
    ': give a delay instead': '请改填延时。',
    'the property "{name}" needs a name, and a text as its value': '属性“{name}”须有名称和取值。',
    'delay: "{text}" is no duration such as 30s, 10m, 2h or 1d': '延时“{text}”无效，可写作 30s、10m、2h 或 1d。',
    'delay: {broker} allows at most {max} s (timerMaxDelaySec)': '{broker} 允许的延时最长为 {max} 秒（timerMaxDelaySec）。',
    'queue {queue} of topic {name} cannot be written to': '主题 {name} 的队列 {queue} 不可写。',
    'the field "{text}" is not PATH=VALUE, {example}': '字段条件“{text}”须写作 路径=值，如 order.id=7。',
    'the SQL condition is wrong: {detail}': 'SQL 条件有误：{detail}',
    'this machine has no charset "{name}": iconv -l lists its names, such as GBK':
        '服务器上没有字符集“{name}”。可用 iconv -l 查看名称，如 GBK。',

    // ---- remedies ----
    'group {name} has gone past the message, and there is nothing to skip': '消费组 {name} 已越过该消息，无需跳过。',
    'group {name} broadcasts: each member keeps its own offsets, and the group has no dead letters':
        '消费组 {name} 是广播模式：位点由各终端自己保存，也没有死信。',
    'group {name} would not get the messages: {detail}': '消费组 {name} 收不到这些消息：{detail}',
    'more than {max} messages: choose fewer, or use mqadmin group replay':
        '消息超过 {max} 条：请缩小范围，或使用 mqadmin group replay。',
    'too late: the message was delivered to topic {name} at {time}': '为时已晚：该消息已于 {time} 投递到主题 {name}。',
    'no message of topic {name} waits with the {text}: it was delivered, cancelled or never sent':
        '主题 {name} 没有这条定时消息：它已投递、已取消，或从未发送。',
    'too late: the transaction was {cause}': '为时已晚：该事务{cause}',
    'committed before': '已经提交。',
    'rolled back before': '已经回滚。',

    // ---- what a broker has said ----
    '{broker} answered {code}: {cause}': '{broker} 拒绝了请求（{code}）：{cause}',
};
