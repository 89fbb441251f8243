package rpc_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
)

// registerGreeter stands in for a function that protoc generates.
func registerGreeter(r grpc.ServiceRegistrar) {
	greet := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		var name wrapperspb.StringValue
		err := decode(&name)
		return wrapperspb.String("hello, " + name.Value), err
	}
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: "app.Greeter", Methods: []grpc.MethodDesc{{MethodName: "Greet", Handler: greet}},
	}, nil)
}

// A program serves its own gRPC service on the node's port.
func Example() {
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond, // omit this outside a test
		},
		RegisterGRPC: registerGreeter,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Abort()

	conn, err := grpc.NewClient(s.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	var reply wrapperspb.StringValue
	if err := conn.Invoke(context.Background(), "/app.Greeter/Greet", wrapperspb.String("Ada"), &reply); err != nil {
		log.Fatal(err)
	}
	fmt.Println(reply.Value)
	// Output: hello, Ada
}
