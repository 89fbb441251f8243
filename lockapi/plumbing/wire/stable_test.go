package wire

import (
	"fmt"
	"io"
	"testing"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/golden"
)

// Go clients keep working with nodes of a later version.
func TestStableProtobuf(t *testing.T) {
	file := protodesc.ToFileDescriptorProto(lockdv1.File_lockd_v1_lockd_proto)
	golden.Names(t, "protobuf", func(w io.Writer) {
		printTypes(w, file.GetPackage(), file.GetMessageType(), file.GetEnumType())
		for _, service := range file.GetService() {
			for _, m := range service.GetMethod() {
				fmt.Fprintf(w, "%s.%s/%s %s %s streams=%t,%t\n", file.GetPackage(), service.GetName(), m.GetName(),
					m.GetInputType(), m.GetOutputType(), m.GetClientStreaming(), m.GetServerStreaming())
			}
		}
	})
}

func printTypes(
	w io.Writer, scope string, all []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto,
) {
	for _, message := range all {
		name := scope + "." + message.GetName()
		for _, f := range message.GetField() {
			fmt.Fprintf(w, "%s.%s = %d %s %s%s\n",
				name, f.GetName(), f.GetNumber(), f.GetLabel(), f.GetType(), f.GetTypeName())
		}
		printTypes(w, name, message.GetNestedType(), message.GetEnumType())
	}
	for _, enum := range enums {
		for _, value := range enum.GetValue() {
			fmt.Fprintf(w, "%s.%s.%s = %d\n", scope, enum.GetName(), value.GetName(), value.GetNumber())
		}
	}
}
