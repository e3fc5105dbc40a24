package services

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// checkout is the program that the page deploys. Versions that start with "bad" fail.
const checkout = `import http.server, sys
if sys.argv[1].startswith("bad"):
    sys.exit("cannot open the database: no such table: prices")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer(("", int(sys.argv[2])), Handler).serve_forever()
`

var namedYAMLBlock = regexp.MustCompile("(?s)```yaml\n# ([a-z-]+\\.yaml)\n(.*?)```")

// startGate starts a gate that responds with wait and then with go, and returns its URL.
func startGate(t *testing.T) string {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		answer := api.GateAnswer{Decision: api.GateGo}
		if !asked.Swap(true) {
			answer = api.GateAnswer{Decision: api.GateWait, Reason: "not enough requests yet"}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func openPage(t *testing.T) *e2e.Page {
	t.Helper()
	testenv.Program(t, testenv.Python)
	w := e2e.Begin(t)
	doc, err := os.ReadFile("../../docs/users/deploys.md")
	require.NoError(t, err)
	dir, err := os.MkdirTemp(e2e.Built.Dir, "docs")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755)) // tasks run as other users
	program := filepath.Join(dir, "checkout.py")
	require.NoError(t, os.WriteFile(program, []byte(checkout), 0o644))
	p := &e2e.Page{World: w, Job: w.Team + "/prod/checkout", Dir: dir}
	p.Text = strings.NewReplacer("payments/", w.Team+"/", "/srv/checkout.py", program, "http://127.0.0.1:7499/checkout",
		startGate(t)).Replace(string(doc))
	for _, file := range namedYAMLBlock.FindAllStringSubmatch(p.Text, -1) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file[1]), []byte(file[2]), 0o644))
	}
	return p
}

// TestDocs_Rolling follows the rolling deploys in docs/users/deploys.md, including a failure.
func TestDocs_Rolling(t *testing.T) {
	p := openPage(t)
	p.Try(0, "deploy checkout.yaml --stage prod --set githash=4a1e --yes -m 'build 810' --author jenkins")
	out := p.Run(7, "plan checkout.yaml --stage prod --set githash=9f86")
	p.RequireOnPage(out, p.Job+"  1 change", "  ~  command", "  in 4 steps:", "    batch 2: ", "  fits: ")
	out = p.Run(0, "deploy checkout.yaml --stage prod --set githash=9f86 -m 'build 811' --author jenkins --yes")
	p.RequireOnPage(out, "deploy 2 of ", "batch 2 (2 of 4): ", "Deploy 2 of ")
	out = p.Run(11, "deploy checkout.yaml --stage prod --set githash=bad1 --yes -m 'build 812' --author jenkins")
	p.RequireOnPage(out, "instance 0 failed (2 tolerated)", "cannot open the database",
		"error: The command exited", "  Deploy 3 was rolled back")
	require.Regexp(t, `(?m)^  \$ perigee logs \w+-\w+$`, out)
	require.Regexp(t, `(?m)^2 +succeeded +deploy +jenkins .* build 811$`, p.Run(0, "deploy list JOB"))
}

// TestDocs_Canary promotes a canary, and rolls back a blue-green deploy.
func TestDocs_Canary(t *testing.T) {
	p := openPage(t)
	p.Try(0, "deploy checkout.yaml --stage prod --set githash=4a1e --yes")
	p.Try(0, "deploy canary.yaml --stage prod --set githash=9f86 --yes --detach --author jenkins -m 'build 813'")
	p.AwaitPhase(p.Job, 2, api.PhasePromotion, 2)
	p.RequireOnPage(p.Run(0, "status JOB"), "  ✓ first", "  ▸ half", "  · batch 3", "  `perigee promote")
	p.RequireOnPage(p.Run(0, "promote JOB"), "Deploy 2 of ")
	p.AwaitDeployEnd(p.Job, 2, api.DeploySucceeded)
	out := p.Run(0, "deploy bluegreen.yaml --stage prod --set githash=9f86 --yes -m 'build 814' --author jenkins",
		"--set", "githash=c0de")
	p.RequireOnPage(out, "all at once: ", "all instances are serving", "Deploy 3 of ", "The old set is kept until")
	require.Regexp(t, `^Deploy 3 of `+p.Job+` was rolled back by \S+; the instances are back on deploy 2\.`,
		p.Run(0, "rollback JOB --yes"))
}
