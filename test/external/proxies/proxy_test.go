//go:build external && linux

package proxies

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// idleTimeout replaces every proxy's timeouts for idle connections.
const idleTimeout = 5 * time.Second

// A product says how to run one kind of proxy. In its strings, /etc/proxy stands for its directory.
type product struct {
	name     string
	language string // of its configuration in the guide
	file     string
	frame    string // the file's content, with %s for the guide's part
	program  string // below the cache directory
	args     string
	reload   syscall.Signal // 0 if it watches the file
	reloaded string         // what it then logs

	guideHasArgs bool // the guide also shows its command line, whose arguments follow args
}

var products = []product{
	{
		name: "nginx", language: "nginx", file: "nginx.conf", program: "proxies/sbin/nginx", reload: syscall.SIGHUP,
		args: "-c /etc/proxy/nginx.conf -e stderr", reloaded: "gracefully shutting down",
		frame: `daemon off; user daemon; error_log stderr notice; pid /etc/proxy/pid; events {}
			http {
				access_log off;
				client_body_temp_path /etc/proxy/body; proxy_temp_path /etc/proxy/proxy;
				proxy_read_timeout 5s; grpc_read_timeout 5s; client_body_timeout 5s; keepalive_timeout 5s;
				%s
			}`,
	},
	{
		name: "HAProxy", language: "haproxy", file: "haproxy.cfg", program: "haproxy/usr/sbin/haproxy",
		args: "-W -f /etc/proxy/haproxy.cfg", reload: syscall.SIGUSR2, frame: "global\n    maxconn 1000\n%s",
		reloaded: "Proxy lockd stopped",
	},
	{
		name: "Caddy", language: "caddyfile", file: "Caddyfile", program: "proxies/bin/caddy", reload: syscall.SIGUSR1,
		args: "run --config /etc/proxy/Caddyfile", reloaded: "successfully reloaded",
		frame: `{
				admin off
				auto_https off
				default_bind 127.0.0.1
				servers {
					protocols h1 h2
					timeouts {
						idle 5s
					}
				}
			}
			%s`,
	},
	{
		name: "Traefik", language: "yaml", file: "lockd.yaml", program: "proxies/bin/traefik", frame: "%s",
		args: "--global.checkNewVersion=false --entryPoints.locks.transport.respondingTimeouts.idleTimeout=5s " +
			"--log.level=DEBUG",
		guideHasArgs: true, reloaded: "grpc2",
	},
}

// A proxy is a running product in front of a cluster.
type proxy struct {
	product
	t        *testing.T
	dir      string
	endpoint string
	local    *strings.Replacer // from the guide's addresses and paths to the test's
	trust    *tls.Config
	process  *servers.Process
}

func startProxy(t *testing.T, of product, nodes []string) *proxy {
	port := fmt.Sprint(porttest.Port(t))
	p := &proxy{product: of, t: t, dir: t.TempDir(), endpoint: "localhost:" + port}
	p.local = strings.NewReplacer("/etc/proxy", p.dir, "locks.example.com:443", p.endpoint,
		"listen 443", "listen 127.0.0.1:"+port, ":443", "127.0.0.1:"+port, "11m", idleTimeout.String(),
		"10.0.0.1:7600", nodes[0], "10.0.0.2:7600", nodes[1], "10.0.0.3:7600", nodes[2])
	p.writeCertificate()
	p.write(p.file, p.local.Replace(fmt.Sprintf(p.frame, fromGuide(t, p.language))))
	p.start()
	return p
}

// fromGuide returns the guide's code block in a language.
func fromGuide(t *testing.T, language string) string {
	return markdown.Read(t, "../../../docs/operate/proxies.md").Sample(language)
}

func (p *proxy) write(name, content string) {
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600))
}

func (p *proxy) start() {
	program, err := installed.Cached(p.program)
	require.NoError(p.t, err)
	args := p.args
	if p.guideHasArgs {
		args += strings.NewReplacer(filepath.Base(p.program), "", "\\\n", "").Replace(fromGuide(p.t, "sh"))
	}
	command := exec.Command(program, strings.Fields(p.local.Replace(args))...)
	command.Env = append(os.Environ(), "XDG_CONFIG_HOME="+p.dir, "XDG_DATA_HOME="+p.dir)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.process = servers.LaunchCmd(p.t, command)
	p.t.Cleanup(p.kill)
	p.process.Await(p.t, p.name+" has its certificate", func() bool {
		conn, err := tls.Dial("tcp", p.endpoint, p.trust)
		return err == nil && conn.Close() == nil
	})
}

// kill ends the proxy's worker processes too.
func (p *proxy) kill() {
	if p.process.Running() {
		_ = syscall.Kill(-p.process.PID(), syscall.SIGKILL)
		<-p.process.Exited()
	}
}

// restart cuts every connection.
func (p *proxy) restart() {
	p.kill()
	p.start()
}

// reloadConfiguration makes a real change, because some proxies ignore an equal configuration.
func (p *proxy) reloadConfiguration() {
	path := filepath.Join(p.dir, p.file)
	text, err := os.ReadFile(path)
	require.NoError(p.t, err)
	renamed := strings.NewReplacer("service: grpc", "service: grpc2", " grpc:\n", " grpc2:\n", "idle 5s", "idle 4s")
	p.write(p.file, renamed.Replace(string(text)))
	if p.reload != 0 {
		p.process.Signal(p.reload)
	}
	p.process.AwaitText(p.t, p.reloaded)
}

// passOtherTraffic lets the proxy notice a node that is down.
func (p *proxy) passOtherTraffic() {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: p.trust.Clone(), DisableKeepAlives: true}}
	for range 6 {
		response, err := client.Get("https://" + p.endpoint + "/healthz")
		require.NoError(p.t, err)
		require.NoError(p.t, response.Body.Close())
	}
}

func (p *proxy) ca() string { return filepath.Join(p.dir, "ca.pem") }

// writeCertificate issues an ordinary web server's certificate, which names no lockd node.
func (p *proxy) writeCertificate() {
	ca, err := pki.NewCA(pki.Days(366))
	require.NoError(p.t, err)
	server, err := ca.Issue(&x509.Certificate{
		Subject:     pkix.Name{CommonName: "localhost"},
		DNSNames:    []string{"localhost"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, pki.Days(365))
	require.NoError(p.t, err)
	p.trust = &tls.Config{RootCAs: x509.NewCertPool()}
	p.trust.RootCAs.AddCert(ca.Certificate())
	p.write("ca.pem", string(ca.Cert))
	p.write("cert.pem", string(server.Cert))
	p.write("key.pem", string(server.Key))
	p.write("cert-and-key.pem", string(server.Cert)+string(server.Key))
}
