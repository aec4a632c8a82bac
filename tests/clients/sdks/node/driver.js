// Makes one call of the Node.js SDK for each line of input. ../README.md describes the lines.
import {createInterface} from 'node:readline';
import sdk from 'rocketmq-client-nodejs';

const TAG = 1, SQL = 2, RESOLUTIONS = {COMMIT: 1, ROLLBACK: 2};
const clients = new Map(), messages = [], verdicts = new Map();
const write = line => console.log(JSON.stringify(line));

function view(m) {
    return {
        ref: messages.push(m) - 1, id: m.messageId, topic: m.topic, body: m.body.toString(), tag: m.tag, keys: m.keys,
        properties: Object.fromEntries(m.properties), messageGroup: m.messageGroup, liteTopic: m.liteTopic,
        attempt: m.deliveryAttempt,
    };
}

function ask(client, m) {
    const message = view(m);
    write({client, message});
    return new Promise(resolve => verdicts.set(message.ref, resolve));
}

async function start(r, Client, options) {
    const sessionCredentials = r.accessKey && {accessKey: r.accessKey, accessSecret: r.secret};
    const client = new Client({endpoints: r.endpoints, namespace: '', sessionCredentials, ...options});
    clients.set(r.client, client);
    await client.startup();
}

function subscription(r) {
    const filter = new sdk.FilterExpression(r.filter, r.sql ? SQL : TAG);
    return {consumerGroup: r.group, ...r.lite ? {bindTopic: r.topic} : {subscriptions: new Map([[r.topic, filter]])}};
}

const operations = {
    producer: r => start(r, sdk.Producer,
        {topic: r.topic, checker: {check: async m => RESOLUTIONS[await ask(r.client, m)]}}),
    simple: r => start(r, sdk.SimpleConsumer, {...subscription(r), awaitDuration: r.seconds * 1000}),
    push: r => start(r, r.lite ? sdk.LitePushConsumerImpl : sdk.PushConsumer,
        {...subscription(r), messageListener: {consume: async m => sdk.ConsumeResult[await ask(r.client, m)]}}),
    async send(r, producer) {
        const transaction = r.transaction && producer.beginTransaction();
        const receipt = await producer.send({
            ...r, body: Buffer.from(r.body), properties: new Map(Object.entries(r.properties)),
            deliveryTimestamp: r.deliverAt && new Date(r.deliverAt * 1000),
        }, transaction);
        if (r.transaction === 'COMMIT') await transaction.commit();
        if (r.transaction === 'ROLLBACK') await transaction.rollback();
        return {id: receipt.messageId, handle: receipt.recallHandle};
    },
    recall: (r, producer) => producer.recallMessage(r.topic, r.handle),
    receive: async (r, consumer) => (await consumer.receive(r.count, r.seconds * 1000)).map(view),
    ack: (r, consumer) => consumer.ack(messages[r.ref]),
    change: (r, consumer) => consumer.changeInvisibleDuration(messages[r.ref], r.seconds * 1000),
    subscribe: (r, consumer) => consumer.subscribeLite(r.liteTopic),
    verdict: r => verdicts.get(r.ref)(r.verdict),
};

createInterface({input: process.stdin}).on('close', () => process.exit()).on('line', async line => {
    const r = JSON.parse(line);
    try {
        write({id: r.id, result: await operations[r.op](r, clients.get(r.client)) ?? true});
    } catch (error) {
        write({id: r.id, error: `${error}; ${error.cause ?? ''}`});
    }
});
