# The files that every send, pull or ack passes. mqbroker gets them optimized across each other, which saves a tenth of a send's
# instructions. Doing that for all its files would gain little more, and make each link take over a minute.
SEND_PATH := $(call sources,broker/pipeline/request broker/messaging/produce broker/messaging/pull broker/state/base) \
  $(addprefix broker/,process/hooks.c process/intake.c process/modules.c pipeline/quota/throttle.c \
    protocols/remoting/handle_send.c protocols/remoting/queue_ops.c storage/retention/disk_space.c storage/retention/retention.c \
    pipeline/admission/admission.c pipeline/creation/create.c pipeline/replica/level.c) \
  $(addprefix broker/state/,messages.c state.c index/keys.c index/qindex.c quota/quotas.c retention/age.c tables/append.c \
    tables/repeats.c tables/topics.c) \
  $(addprefix broker/protocols/grpc/,ack_wire.c gzip_bodies.c messaging.c methods.c send_message.c send_wire.c submission.c \
    core/arena.c core/bridge.c core/call.c core/sessions.c core/usage.c core/values.c core/delivery.c \
    core/resource.c consume/ack.c consume/consumer.c consume/encoding.c consume/operation.c \
    consume/receipt.c consume/stream.c) \
  broker/messaging/pop/ack.c broker/messaging/pop/wire.c broker/messaging/consume/steps.c broker/protocols/remoting/handle_ack.c \
  $(addprefix common/base/,bytes.c clock.c crc.c jsonstr.c outq.c) \
  $(addprefix common/protocol/,internal_names.c known_properties.c message.c pop.c refusal.c remoting.c remoting_note.c \
    send_header.c send_response.c unsupported.c) \
  $(addprefix common/net/,conn.c conn_io.c conn_net.c stand_in.c) \
  $(addprefix common/rpc/,client_handle.c dispatch.c stored_reply.c turns.c typed_request.c) \
  $(addprefix common/grpc/,grpc_call.c grpc_connection.c grpc_proxy.c grpc_record.c grpc_session.c grpc_wire.c) \
  common/audit/audit.c common/audit/audit_codes.c dledger/node_propose.c
