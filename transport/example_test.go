package transport_test

import (
	"bufio"
	"fmt"
	"log"
	"net"

	"github.com/lockd-io/lockd/transport"
)

// A program serves its own protocol on a port that it can also pass to a node, as
// cluster.Config.Port.
func Example() {
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer port.Close()
	echo := port.Listener(transport.Protocol{Name: "echo", Prefixes: []string{"ECHO "}})

	client, err := net.Dial("tcp", port.Addr().String())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	fmt.Fprintln(client, "ECHO hello")

	conn, err := echo.Accept()
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(line)
	// Output: ECHO hello
}
