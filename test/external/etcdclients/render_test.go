//go:build external

package etcdclients

import (
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// render formats a response concisely, omitting unset fields.
func render(what any) string {
	if m, ok := what.(proto.Message); ok && !m.ProtoReflect().IsValid() {
		return ""
	}
	switch what := what.(type) {
	case nil:
		return ""
	case error:
		return renderError(what)
	case *pb.RangeResponse:
		return renderRange(what)
	case *pb.PutResponse:
		return "put"
	case *pb.DeleteRangeResponse:
		return fmt.Sprintf("%d deleted", what.Deleted)
	case *pb.TxnResponse:
		return renderTxn(what)
	case *pb.WatchResponse:
		return renderWatch(what)
	case *pb.LeaseGrantResponse:
		return fmt.Sprintf("granted %d s", what.TTL)
	case *pb.LeaseRevokeResponse:
		return "revoked"
	case *pb.LeaseKeepAliveResponse:
		return fmt.Sprintf("TTL %d", what.TTL)
	case *pb.LeaseTimeToLiveResponse:
		return fmt.Sprintf("TTL %d, granted %d", what.TTL, what.GrantedTTL)
	}
	return fmt.Sprint(what)
}

// renderError returns a server error's code and message, or only the message.
func renderError(err error) string {
	var known rpctypes.EtcdError
	if errors.As(err, &known) {
		return fmt.Sprintf("%v %q", known.Code(), known.Error())
	}
	if s, ok := status.FromError(err); ok {
		return fmt.Sprintf("%v %q", s.Code(), s.Message())
	}
	return fmt.Sprintf("%q", err)
}

func renderRange(r *pb.RangeResponse) string {
	text := "no keys"
	if len(r.Kvs) > 0 {
		var keys []string
		for _, kv := range r.Kvs {
			keys = append(keys, string(kv.Key))
		}
		text = strings.Join(keys, " ")
	}
	if r.Count != int64(len(r.Kvs)) {
		text += fmt.Sprintf(" (count %d)", r.Count)
	}
	if r.More {
		text += " (more)"
	}
	return text
}

func renderTxn(r *pb.TxnResponse) string {
	text := "failed"
	if r.Succeeded {
		text = "succeeded"
	}
	var parts []string
	for _, op := range r.Responses {
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			parts = append(parts, render(op.ResponseRange))
		case *pb.ResponseOp_ResponsePut:
			parts = append(parts, render(op.ResponsePut))
		case *pb.ResponseOp_ResponseDeleteRange:
			parts = append(parts, render(op.ResponseDeleteRange))
		case *pb.ResponseOp_ResponseTxn:
			parts = append(parts, "("+render(op.ResponseTxn)+")")
		}
	}
	if len(parts) == 0 {
		return text
	}
	return text + ": " + strings.Join(parts, ", ")
}

func renderWatch(r *pb.WatchResponse) string {
	var parts []string
	if r.WatchId < 0 {
		parts = append(parts, fmt.Sprint("watch ", r.WatchId))
	}
	if r.Created {
		parts = append(parts, "created")
	}
	if r.Canceled {
		parts = append(parts, "canceled")
	}
	if r.CompactRevision > 0 {
		parts = append(parts, "compacted at "+revision(r.CompactRevision).String())
	}
	if r.CancelReason != "" {
		parts = append(parts, fmt.Sprintf("%q", r.CancelReason))
	}
	for _, e := range r.Events {
		parts = append(parts, renderEvent(e))
	}
	return strings.Join(parts, ", ")
}

func renderEvent(e *mvccpb.Event) string {
	kind := "put "
	if e.Type == mvccpb.Event_DELETE {
		kind = "delete "
	}
	return kind + string(e.Kv.Key)
}
