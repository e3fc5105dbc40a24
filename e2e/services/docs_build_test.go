package services

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// purchase is a service whose artifact comes from a build, with its checksum.
const purchase = `
job: payments/checkout
kind: service
variables: {githash: {required: true}}
artifacts: [{uri: "BUILDS/checkout-${githash}.pex", sha256_from: "${uri}.sha256"}]
command: ./checkout-${githash}.pex --port $PORT_HTTP
resources: {cpus: 0.1, memory: 48MiB}
ports: [http]
health: {http: {port: http}, interval: 500ms}
stages: {staging: {}, prod: {}}
`

// TestDocs_BuildSystems follows docs/users/build-systems.md on a cluster that requires tokens: it starts with a directory
// that has only what the page tells readers to put there.
func TestDocs_BuildSystems(t *testing.T) {
	testenv.Program(t, "curl")
	t.Parallel()
	g := e2e.StartSecureCluster(t, 1)
	line, err := g.Schedulers[0].Stderr.Await(g.Ctx, "there is no token yet")
	require.NoError(t, err)
	admin := g.Must(g.Schedulers[0], "", "token", "init", "--code", e2e.InitCode.FindStringSubmatch(line)[1], "-m",
		"ann")

	text, err := os.ReadFile("../../docs/users/build-systems.md")
	require.NoError(t, err)
	page := strings.ReplaceAll(string(text), "\\\n", "")
	find := func(pattern string) string {
		t.Helper()
		found := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(page)
		require.NotNil(t, found, pattern)
		return found[1]
	}
	dir, token := t.TempDir(), admin
	run := func(build, command string) string {
		t.Helper()
		c := exec.CommandContext(g.Ctx, "sh", "-c", command)
		c.Dir = dir
		c.Env = append(program.Environment(g.Schedulers[0].URL), "PERIGEE_CA="+g.Authority.File, "PERIGEE_TOKEN="+token,
			"XDG_CONFIG_HOME="+dir,
			"PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"), "BUILD_TAG="+build, "GIT_COMMIT=9f86d08",
			"BUILD_URL=https://ci.example.com/811")
		out, err := c.CombinedOutput()
		require.NoError(t, err, "%s\n%s", command, out)
		return string(out)
	}
	token = regexp.MustCompile(`pgt_\w+`).FindString(run("", find(`^ *\$ (perigee token create .*)$`)))
	require.NotEmpty(t, token)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "checkout.yaml"),
		[]byte(strings.Replace(purchase, "BUILDS", e2e.ServeArtifacts(t), 1)), 0o644))
	for _, name := range []string{"deploy.sh", "deploy-curl.sh"} {
		script, err := os.ReadFile(filepath.Join(e2e.Built.Examples, "build", name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), script, 0o755))
	}

	// One build deploys to two stages.
	stage := find(`^ +sh '(.*)'$`)
	require.Contains(t, run("checkout-811", strings.Replace(stage, "prod", "staging", 1)),
		"9f86d08 was deployed to staging.")
	require.Contains(t, run("checkout-811", stage), "9f86d08 was deployed to prod.")
	require.Contains(t, run("checkout-812", find(`^\$ (perigee deploy .*)$`)), "Nothing to change")
	run("checkout-813", find(`^\$ (perigee render .*)$`))
	require.Contains(t, run("checkout-813", find(`^\$ (\./deploy-curl\.sh .*)$`)), "payments/prod/checkout: succeeded")
}
