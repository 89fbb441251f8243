//go:build linux && external

package matrix

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// clients are by their rows in the table. Each takes a lock, or shows one.
var clients = map[string]func(*testing.T, *attempt) (output string, err error){
	"Go":                  goClient,
	"`lockd run`":         lockdRun,
	"Python":              python,
	"JavaScript":          javascript,
	"curl":                curl,
	"the dashboard":       dashboard,
	"Prometheus":          prometheus,
	"redis-cli":           redisCLI,
	"etcdctl":             etcdctl,
	"Terraform":           terraform,
	"`lockd-jepsen test`": jepsenTest,
}

func goClient(_ *testing.T, a *attempt) (string, error) {
	a.env = []string{"TEST_REPLICA=1"}
	return a.run(os.Args[0], a.name)
}

func lockdRun(t *testing.T, a *attempt) (string, error) {
	return a.expect("held", servers.Program(t), "run", a.name, "--", "echo", "held")
}

func python(_ *testing.T, a *attempt) (string, error) {
	a.env = []string{"PYTHONPATH=" + a.source("clients/python/src")}
	const program = "import lockd, sys\nwith lockd.Client().lock(sys.argv[1]): print('held')"
	return a.expect("held", "/usr/bin/python3", "-B", "-c", program, a.name)
}

func javascript(_ *testing.T, a *attempt) (string, error) {
	const program = "new (require(process.argv[1]).Client)().lock(process.argv[2]).run(() => console.log('held'))"
	return a.expect("held", "node", "-e", program, a.source("clients/javascript"), a.name)
}

func curl(_ *testing.T, a *attempt) (string, error) {
	args := []string{"curl", "-sS", "--fail-with-body", "--json", `{"max_hold_ms":1000}`}
	for _, option := range a.tls("--cacert ", "--cert ", "--key ") {
		args = append(args, strings.SplitN(option, " ", 2)...)
	}
	return a.expect(`"token"`, append(args, a.url+"/v1/locks/"+a.name+"/acquire")...)
}

func redisCLI(_ *testing.T, a *attempt) (string, error) {
	args := []string{"redis-cli", "-e", "-u", "redis://" + a.address}
	for _, option := range a.tls("--tls --cacert ", "--cert ", "--key ") {
		args = append(args, strings.Fields(option)...)
	}
	return a.expect("OK", append(args, "set", a.name, "5f0c", "nx", "px", "60000")...)
}

func etcdctl(_ *testing.T, a *attempt) (string, error) {
	a.env = a.tls("ETCDCTL_CACERT=", "ETCDCTL_CERT=", "ETCDCTL_KEY=")
	return a.expect("held", installed.Etcd("etcdctl"), "--endpoints", a.url, "lock", a.name, "--", "echo", "held")
}

func jepsenTest(t *testing.T, a *attempt) (string, error) {
	return a.run(servers.Jepsen(t), "test", "--workload", "mutex", "--time", "5s", "--prefix", a.name, "--out", "out")
}

func terraform(t *testing.T, a *attempt) (string, error) {
	state := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer state.Close()
	lock := a.url + "/v1/terraform/" + a.name
	a.env = []string{
		"CHECKPOINT_DISABLE=1", "TF_CLI_ARGS=-no-color",
		"TF_HTTP_ADDRESS=" + state.URL, "TF_HTTP_LOCK_ADDRESS=" + lock, "TF_HTTP_UNLOCK_ADDRESS=" + lock,
	}
	for _, variable := range a.tls("CA_CERTIFICATE_PEM=", "CERTIFICATE_PEM=", "PRIVATE_KEY_PEM=") {
		name, path, _ := strings.Cut(variable, "=")
		pem, err := os.ReadFile(path)
		require.NoError(t, err)
		a.env = append(a.env, "TF_HTTP_CLIENT_"+name+"="+string(pem))
	}
	a.write("main.tf", "terraform {\n  backend \"http\" {}\n}\n")
	program := a.installed("terraform/bin/terraform")
	a.prepare(program, "init")
	return a.expect("Apply complete", program, "apply", "-auto-approve")
}

// dashboard looks for a held lock in the page, with a browser whose profile is thrown away.
func dashboard(t *testing.T, a *attempt) (output string, err error) {
	holder := a.command(t.Context(), servers.Program(t), "run", a.name, "--", "sh", "-c", "echo held; exec sleep 600")
	process := servers.LaunchCmd(t, holder)
	defer process.Interrupt()
	process.AwaitText(t, "held")
	if strings.HasPrefix(a.pages, "https:") {
		importFiles(a)
	}
	args := []string{
		"chromium", "--headless", "--disable-gpu", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--user-data-dir=profile", "--virtual-time-budget=3000", "--timeout=20000",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox")
	}
	return a.expect(">"+a.name+"<", append(args, "--dump-dom", a.pages+"/ui")...)
}

// importFiles gives the browser the CA and the certificate, and has it use that without asking.
func importFiles(a *attempt) {
	const store = "sql:.pki/nssdb"
	a.prepare("mkdir", "-p", ".pki/nssdb")
	a.prepare("certutil", "-d", store, "-N", "--empty-password")
	a.prepare("certutil", "-d", store, "-A", "-n", "lockd", "-t", "C,,", "-i", a.files+"/ca.pem")
	a.prepare("openssl", "pkcs12", "-export", "-in", a.files+"/cert.pem", "-inkey", a.files+"/key.pem",
		"-passout", "pass:", "-out", "worker.p12")
	a.prepare("pk12util", "-d", store, "-i", "worker.p12", "-W", "")
	a.write("profile/Default/Preferences", `{"profile": {"content_settings": {"exceptions": {
		"auto_select_certificate": {"*,*": {"setting": {"filters": [{}]}}}}}}}`)
}

func prometheus(t *testing.T, a *attempt) (string, error) {
	scheme, target, _ := strings.Cut(a.pages, "://")
	a.write("prometheus.yml", fmt.Sprintf(`scrape_configs:
  - job_name: lockd
    scrape_interval: 2s
    scheme: %s
    tls_config: {%s}
    static_configs: [{targets: [%q]}]
`, scheme, strings.Join(a.tls("ca_file: ", "cert_file: ", "key_file: "), ", "), target))
	address := porttest.Address(t)
	program := a.installed("prometheus-server/bin/prometheus")
	servers.LaunchCmd(t, a.command(t.Context(), program, "--web.listen-address", address))
	var targets string
	kit.WaitFor(t, "the first scrape", func() bool {
		body, _ := launcher.Get(t.Context(), "http://"+address+"/api/v1/targets")
		targets = string(body)
		return slices.ContainsFunc([]string{"up", "down"}, func(health string) bool {
			return strings.Contains(targets, `"health":"`+health+`"`)
		})
	})
	if !strings.Contains(targets, `"health":"up"`) {
		return targets, fmt.Errorf("the scrape of %s failed", a.pages)
	}
	return targets, nil
}
