import {Producer, SimpleConsumer} from 'rocketmq-client-nodejs';

const config = {endpoints: '127.0.0.1:8081', namespace: ''};

const producer = new Producer({...config});
await producer.startup();
await producer.send({topic: 'Hello', body: Buffer.from('hello, ledger')});
await producer.shutdown();

const consumer = new SimpleConsumer({...config, consumerGroup: 'readers', subscriptions: new Map([['Hello', '*']])});
await consumer.startup();
for (const message of await consumer.receive()) {
    console.log(message.body.toString());
    await consumer.ack(message);
}
await consumer.shutdown();
