package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// page is docs/users/deploys.md. Tests run its commands with the files shown on the page.
type page struct {
	*world
	text string // with the test's own job
	job  string
	dir  string
}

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

func openPage(t *testing.T) *page {
	t.Helper()
	testenv.Program(t, testenv.Python)
	w := begin(t)
	doc, err := os.ReadFile("../docs/users/deploys.md")
	require.NoError(t, err)
	dir, err := os.MkdirTemp(built.dir, "docs")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755)) // tasks run as nobody
	program := filepath.Join(dir, "checkout.py")
	require.NoError(t, os.WriteFile(program, []byte(checkout), 0o644))
	p := &page{world: w, job: w.team + "/prod/checkout", dir: dir}
	p.text = strings.NewReplacer("payments/", w.team+"/", "/srv/checkout.py", program, "http://127.0.0.1:7499/checkout",
		w.startGates().url+"/go").Replace(string(doc))
	for _, file := range namedYAMLBlock.FindAllStringSubmatch(p.text, -1) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file[1]), []byte(file[2]), 0o644))
	}
	return p
}

// run runs a command shown on the page, with additional arguments if necessary.
func (p *page) run(code int, command string, more ...string) string {
	p.Helper()
	command = strings.ReplaceAll(command, "JOB", p.job)
	require.Contains(p, p.text, "\n$ perigee "+command+"\n")
	return p.try(code, command, more...)
}

// try runs a command.
func (p *page) try(code int, command string, more ...string) string {
	p.Helper()
	var args []string
	for _, word := range regexp.MustCompile(`(?:[^\s']|'[^']*')+`).FindAllString(command, -1) {
		if word = strings.ReplaceAll(word, "'", ""); strings.HasSuffix(word, ".yaml") {
			word = filepath.Join(p.dir, word)
		}
		args = append(args, word)
	}
	r := p.cli(append(args, more...)...)
	require.Equal(p, code, r.code, "perigee %s\n%s%s", command, r.out, r.errors)
	return r.out + r.errors
}

var varying = regexp.MustCompile(`[0-9][0-9a-z:.-]*`)

// requireOnPage checks that parts of an output are on the page, ignoring numbers, times and ids.
func (p *page) requireOnPage(out string, parts ...string) {
	p.Helper()
	text := varying.ReplaceAllString(p.text, "0")
	for _, part := range parts {
		i := strings.Index(out, part)
		require.GreaterOrEqual(p, i, 0, "%q is not in\n%s", part, out)
		line, _, _ := strings.Cut(out[i:], "\n")
		require.Contains(p, text, varying.ReplaceAllString(line, "0"))
	}
}

// TestDocs_Rolling follows the rolling deploys in docs/users/deploys.md, including a failure.
func TestDocs_Rolling(t *testing.T) {
	p := openPage(t)
	p.try(0, "deploy checkout.yaml --stage prod --set githash=4a1e --yes -m 'build 810' --author jenkins")
	out := p.run(7, "plan checkout.yaml --stage prod --set githash=9f86")
	p.requireOnPage(out, p.job+"  1 change", "  ~  command", "  in 4 steps:", "    batch 2: ", "  fits: ")
	out = p.run(0, "deploy checkout.yaml --stage prod --set githash=9f86 -m 'build 811' --author jenkins --yes")
	p.requireOnPage(out, "deploy 2 of ", "batch 2 (2 of 4): ", "Deploy 2 of ")
	out = p.run(11, "deploy checkout.yaml --stage prod --set githash=bad1 --yes -m 'build 812' --author jenkins")
	p.requireOnPage(out, "instance 0 failed (2 tolerated)", "error: deploy 3", "    cannot open the database",
		"`perigee explain")
	require.Regexp(t, `(?m)^2 +succeeded +deploy +jenkins .* build 811$`, p.run(0, "deploy list JOB"))
}

// TestDocs_Canary promotes a canary, and rolls back a blue-green deploy.
func TestDocs_Canary(t *testing.T) {
	p := openPage(t)
	p.try(0, "deploy checkout.yaml --stage prod --set githash=4a1e --yes")
	p.try(0, "deploy canary.yaml --stage prod --set githash=9f86 --yes --detach --author jenkins -m 'build 813'")
	p.awaitPhase(p.job, 2, api.PhasePromotion, 2)
	p.requireOnPage(p.run(0, "status JOB"), "  ✓ first", "  ▸ half", "  · batch 3", "  `perigee promote")
	p.requireOnPage(p.run(0, "promote JOB"), "Deploy 2 of ")
	p.awaitDeployEnd(p.job, 2, api.DeploySucceeded)
	out := p.run(0, "deploy bluegreen.yaml --stage prod --set githash=9f86 --yes -m 'build 814' --author jenkins",
		"--set", "githash=c0de")
	p.requireOnPage(out, "all at once: ", "all instances are serving", "Deploy 3 of ", "The old set is kept until")
	require.Regexp(t, `^Deploy 3 of `+p.job+` was rolled back by \S+; the instances are back on deploy 2\.`,
		p.run(0, "rollback JOB --yes"))
}
