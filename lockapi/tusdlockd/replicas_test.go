//go:build unix

package tusdlockd_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tus/tusd/v2/pkg/filestore"
	"github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/lockapi/tusdlockd"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestMain(m *testing.M) { servers.MainOrReplica(m, serve) }

// serve runs tusd with the directory args[0] at the address args[1].
func serve(args []string) error {
	client, err := lockapi.Open(context.Background(), "", lockapi.Options{})
	if err != nil {
		return err
	}
	composer := handler.NewStoreComposer()
	filestore.New(args[0]).UseIn(composer)
	composer.UseLocker(tusdlockd.New(client, "uploads/"))
	uploads, err := handler.NewHandler(handler.Config{
		BasePath: "/files/", StoreComposer: composer, AcquireLockTimeout: kit.WaitTimeout, NetworkTimeout: time.Hour,
	})
	if err != nil {
		return err
	}
	http.Handle("/files/", http.StripPrefix("/files/", tusdlockd.Middleware(uploads)))
	listener, err := net.Listen("tcp", args[1])
	if err != nil {
		return err
	}
	fmt.Println("listening")
	return http.Serve(listener, nil)
}

// One upload moves between three servers: from a stalled request, from a killed server, and from a
// paused one that still receives data.
func TestThreeServers(t *testing.T) {
	const content = "abcd"
	cluster := servers.StartLockd(t, 3)
	dir, addresses := t.TempDir(), porttest.Addresses(t, 3)
	var replicas []*servers.Process
	for i, address := range addresses {
		replicas = append(replicas, cluster.Replica(t, dir, address))
		replicas[i].AwaitText(t, "listening")
	}
	created := expect(t, send(t, addresses[0], "POST", "", "Upload-Length: 4"), http.StatusCreated)
	id := path.Base(created.Get("Location"))
	stored := func() string {
		data, err := os.ReadFile(filepath.Join(dir, id))
		require.NoError(t, err)
		return string(data)
	}
	// resume announces the rest of the content, but sends only one byte.
	resume := func(address string, offset int) net.Conn {
		began := time.Now()
		got := expect(t, send(t, address, "HEAD", id), http.StatusOK).Get("Upload-Offset")
		t.Logf("offset %s after %v", got, time.Since(began))
		require.Equal(t, strconv.Itoa(offset), got)
		conn := send(t, address, "PATCH", id, "Upload-Offset: "+got, "Content-Type: application/offset+octet-stream",
			fmt.Sprint("Content-Length: ", len(content)-offset))
		write(t, conn, content[offset:offset+1])
		kit.WaitFor(t, "the byte is stored", func() bool { return len(stored()) > offset })
		return conn
	}

	stalled := resume(addresses[0], 0)
	resume(addresses[1], 1)
	expect(t, stalled, http.StatusBadRequest)

	replicas[1].Kill()
	paused := resume(addresses[2], 2)

	require.NoError(t, replicas[2].Pause())
	write(t, paused, content[3:])
	expect(t, resume(addresses[0], 3), http.StatusNoContent)
	replicas[2].Signal(syscall.SIGCONT)
	expect(t, paused, http.StatusBadRequest)
	require.Equal(t, content, stored())
	kit.WaitFor(t, "no lock is left", func() bool { return len(cluster.Held(t)) == 0 })
}

// send writes a request's head, and leaves its body to the caller.
func send(t *testing.T, address, method, id string, headers ...string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	write(t, conn, method+" /files/"+id+" HTTP/1.1\r\n")
	for _, line := range append(headers, "Host: "+address, "Tus-Resumable: 1.0.0", "") {
		write(t, conn, line+"\r\n")
	}
	return conn
}

func write(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(conn, text)
	require.NoError(t, err)
}

func expect(t *testing.T, conn net.Conn, status int) http.Header {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(kit.WaitTimeout)))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	require.Equal(t, status, response.StatusCode, "the response is "+response.Status)
	return response.Header
}
