'use strict';

const { execSync } = require('child_process');
const { Tally, setting, sleep } = require('../env');

/** This client waits 5 s for its offset. Then it takes the group to have none, and waits 3 s for the end of the queue. */
const OUTAGES = [[ 3, 'NAMESRV_ADDR' ], [ 6, 'NAMESRV_ADDR' ], [ 3, 'SPOOL_ADDR' ], [ 6, 'SPOOL_ADDR' ], [ 12, 'NAMESRV_ADDR' ]];
const COUNT = 20;
const COMMITTED = 5;
const WAIT_S = 90;

/** An allocation strategy runs just before the offset query. Once armed, this one takes all queues, and the quorum away. */
class OutageAtFirstQuery {
  constructor(topic) {
    this.topic = topic;
    this.name = 'ALL';
    this.armed = false;
    this.began = false;
  }

  allocate(_group, _member, queues) {
    if (!this.armed) {
      return [];
    }
    if (!this.began && queues[0].topic === this.topic) {
      execSync(setting('QUORUM_AWAY_CMD'), { shell: '/bin/bash' });
      this.began = true;
    }
    return queues;
  }
}

/** A consumer with a backlog starts while its broker group has no quorum, and skips nothing. For LedgerMQ only. */
async function run(env) {
  const topic = await env.topic('t', 1);
  const producer = await env.producer();
  const ids = Array.from({ length: COUNT }, (_, i) => `m${i}`);
  for (const id of ids) {
    await env.sendOk(producer, env.message(topic, 'tag', id));
  }
  const backlog = new Set(ids.slice(COMMITTED));
  for (const [ seconds, way ] of OUTAGES) {
    const group = env.name(`${seconds}s-${way}`);
    execSync(`${setting('COMMIT_OFFSET_CMD')} ${group} ${topic} ${COMMITTED}`, { shell: '/bin/bash' });
    const tally = new Tally();
    const strategy = new OutageAtFirstQuery(topic);
    const consumer = await env.listen(topic, '*', id => tally.add(id), {
      consumerGroup: group, consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET', nameSrv: [ setting(way) ],
      allocateMessageQueueStrategy: strategy,
    });
    // If the rebalance within subscribe() fails, at any broker, this client never starts its loop over the messages.
    await env.await('the consumer waits for messages', WAIT_S, () => consumer.listenerCount(`topic_${topic}_changed`) > 0);
    strategy.armed = true;
    consumer.doRebalance().catch(err => env.log(err.stack));
    await env.await('the outage', WAIT_S, () => strategy.began);
    await sleep(seconds * 1000);
    await env.runHook('QUORUM_BACK_CMD');
    await env.await(`the backlog of ${group}`, WAIT_S, () => !tally.missingOf(backlog).length);
  }
  return `${OUTAGES.length} groups got their whole backlog through outages of 3 to 12 s`;
}

module.exports = { run, timeoutS: 400, alone: true };
