//go:build external

package etcdclients

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/lockd-io/lockd/transport/etcd" // registers the lock and election messages
)

// fields has the JSON value of everything that a response sets, by a path such as
// range.kvs[0].key. A message is "{}", so that an empty one differs from none.
type fields map[string]string

func (f fields) add(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		f[path] = "{}"
		for name, field := range value {
			f.add(path+"."+name, field)
		}
	case []any:
		f[path] = "[]"
		for i, element := range value {
			f.add(fmt.Sprintf("%s[%d]", path, i), element)
		}
	default:
		f[path] = fmt.Sprintf("%#v", value)
	}
}

// A receiver returns a call's next response. If the call has failed, that has the field "error".
type receiver func() map[string]any

// A caller runs steps against one server.
type caller struct {
	t       *testing.T
	address string
	gateway bool
	calls   map[string]receiver // each method's last call
	seen    fields              // each field's last value
}

var placeholder = regexp.MustCompile(`<[^>]*>|\$[\w.]+`)

func (c *caller) run(ctx context.Context, s fieldStep) fields {
	requests := placeholder.ReplaceAllStringFunc(s.requests, func(text string) string {
		if text[0] == '$' {
			return c.seen[text[1:]]
		}
		return `"` + base64.StdEncoding.EncodeToString([]byte(strings.Trim(text, "<>"))) + `"`
	})
	switch {
	case requests == "":
	case c.gateway:
		c.calls[s.rpc] = c.overHTTP(ctx, rpcs()[s.rpc], requests)
	default:
		c.calls[s.rpc] = c.overGRPC(ctx, rpcs()[s.rpc], requests)
	}
	response := c.calls[s.rpc]()
	require.NoError(c.t, ctx.Err())
	c.seen.add(s.rpc, response)
	found := fields{}
	found.add(s.rpc, response)
	return found
}

func (c *caller) token() string { return strings.Trim(c.seen["login.token"], `"`) }

func (c *caller) overHTTP(ctx context.Context, r rpc, requests string) receiver {
	request, err := http.NewRequestWithContext(ctx, "POST", "http://"+c.address+"/v3/"+r.path, strings.NewReader(requests))
	require.NoError(c.t, err)
	request.Header.Set("Content-Type", "application/json")
	if c.token() != "" {
		request.Header.Set("Authorization", c.token())
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = response.Body.Close() })
	body := json.NewDecoder(response.Body)
	return func() (message map[string]any) {
		require.NoError(c.t, body.Decode(&message))
		if response.StatusCode != http.StatusOK {
			return map[string]any{"error": message, "status": response.Status}
		}
		return message
	}
}

// overGRPC treats every method as a stream, which is the same on the wire.
func (c *caller) overGRPC(ctx context.Context, r rpc, requests string) receiver {
	conn, err := grpc.NewClient(c.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	if c.token() != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", c.token())
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, r.method)
	require.NoError(c.t, err)
	for all := json.NewDecoder(strings.NewReader(requests)); all.More(); {
		var text json.RawMessage
		require.NoError(c.t, all.Decode(&text))
		request := c.newMessage(r.messages + "Request")
		require.NoError(c.t, protojson.Unmarshal(text, request))
		require.NoError(c.t, stream.SendMsg(request))
	}
	require.NoError(c.t, stream.CloseSend())
	return func() (message map[string]any) {
		response := c.newMessage(r.messages + "Response")
		if err := stream.RecvMsg(response); err != nil {
			return map[string]any{"error": err.Error()}
		}
		text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
		require.NoError(c.t, err)
		known := c.newMessage(r.messages + "Response")
		require.NoError(c.t, protojson.Unmarshal(text, known))
		if !proto.Equal(known, response) {
			c.t.Errorf("%s has fields that this version of the API lacks: %v", r.method, response)
		}
		require.NoError(c.t, json.Unmarshal(text, &message))
		return message
	}
}

func (c *caller) newMessage(name string) proto.Message {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
	require.NoError(c.t, err)
	return kind.New().Interface()
}
