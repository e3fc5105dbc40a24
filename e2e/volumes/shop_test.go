package volumes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// A deployer follows docs/users/connecting.md. The leader is killed while a build is promoted to prod.
func TestShop_PromotesABuildWithoutAFailedRequest(t *testing.T) {
	e2e.RequireImages(t)
	t.Parallel()
	ports, err := testport.Claim(50)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	front := mesostest.AgentOptions{Images: true,
		Resources: fmt.Sprintf("cpus:4;mem:4096;disk:10240;ports:[%d-%d]", ports.First, ports.Last)}
	cluster := e2e.ClusterOf(t, front, mesostest.AgentOptions{Images: true})
	leader, standby := startGuardedPair(t, cluster)
	w := asDeployer(t, leader, standby.URL)
	shop := copyShop(t, "31081", fmt.Sprint(ports.Last), "31080", fmt.Sprint(ports.Last-1))
	frontOf := func(stage string) string { return "http://" + w.AddressesOf("shop/"+stage+"/front", "http")[0] }
	promote := []string{"deploy", shop, "--stage", "prod", "--variables-from", "devel", "--yes"}

	w.Must("secret", "set", "shop/database", "password=correct-horse")
	w.Must("deploy", shop, "--stage", "devel", "--set", "build=v1")
	build, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, frontOf("devel"))
	require.NoError(t, err)
	require.Equal(t, "v1", build)
	w.Must(promote...)
	load := w.StartLoad(frontOf("prod"))
	load.AwaitOnly("v1")
	nginx, _ := w.LiveTasks("shop/prod/front")

	w.Must("deploy", shop, "--stage", "devel", "--set", "build=v2")
	require.Regexp(t, `build +v2 +deploy 2 of shop/devel/app`,
		w.CLI("plan", shop, "--stage", "prod", "--variables-from", "devel").Stdout)
	w.Must(append(promote, "--detach")...)
	load.AwaitSome("v2")
	require.Equal(t, api.DeployInProgress, w.GetDeploy("shop/prod/app", 2).State)
	require.NoError(t, leader.End(w.Ctx, syscall.SIGKILL))
	w.AwaitDeployEnd("shop/prod/app", 2, api.DeploySucceeded)
	w.Await("shop/prod/app", "the old instances have stopped", func() bool {
		_, deploys := w.LiveTasks("shop/prod/app")
		return len(deploys) == 2 && deploys[0] == 2 && deploys[1] == 2
	})
	load.AwaitOnly("v2")
	load.RequireNoErrors()
	after, _ := w.LiveTasks("shop/prod/front")
	require.Equal(t, nginx, after, "nginx has not restarted")

	require.Regexp(t, `/dumps/\w{3}\.dump`, w.Must("run", "shop/prod/dump", "--logs"))
	app, _ := w.LiveTasks("shop/devel/app")
	w.Must("bounce", "shop/devel/db")
	w.Await("shop/devel/app", "it finds the database on its new port", func() bool {
		_, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, frontOf("devel"))
		return err == nil
	})
	after, _ = w.LiveTasks("shop/devel/app")
	require.Equal(t, app, after, "the app has not restarted")
}

// startGuardedPair starts two schedulers that require tokens.
func startGuardedPair(t *testing.T, c *e2e.Cluster) (leader, standby *e2e.Scheduler) {
	journal, key := "zk://"+zktest.StartWith(t).Address+"/perigee", filepath.Join(t.TempDir(), "secrets.key")
	require.NoError(t, e2e.BoundedCommand(t, e2e.Built.Perigee, "secret", "key", key).Run())
	start := func(name string, flags ...string) *e2e.Scheduler {
		s, err := c.StartScheduler(t.Context(), name, append(flags, "--journal-url", journal, "--history-url", "none",
			"--mesos-framework-name", "shop", "--access-mode", "token", "--secrets-key", key)...)
		require.NoError(t, err)
		return s
	}
	return start("shop-leader", "--new-cluster"), start("shop-standby")
}

// asDeployer returns the world of somebody who may only deploy the jobs of the team shop.
func asDeployer(t *testing.T, leader *e2e.Scheduler, url string) *e2e.World {
	w := e2e.NewWorld(t, url)
	line := w.AwaitLine(leader.Stderr, "there is no token yet")
	w.UseToken(strings.TrimSpace(w.Must("token", "init", "--code", e2e.InitCode.FindStringSubmatch(line)[1])))
	var deployer api.WrittenToken
	require.NoError(t, json.Unmarshal([]byte(w.Must("token", "create", "shop", "deployer", "-m", "CI", "-o", "json")),
		&deployer))
	w.UseToken(deployer.Text)
	w.Team = "shop"
	return w
}

// copyShop returns the main file of a copy of the example, with local images, two builds, and other replacements.
func copyShop(t *testing.T, replace ...string) string {
	checkout, err := os.MkdirTemp(e2e.Built.Dir, "checkout")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(checkout, 0o755)) // tasks run as other users
	for _, build := range []string{"v1", "v2"} {
		require.NoError(t, program.Command(e2e.Built.Examples, nil, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags",
			"-s -X main.build="+build, "-o", filepath.Join(checkout, "build/examples/shop-"+build), "./shop/app"))
	}
	registry := registrytest.Start(t)
	postgres, nginx := program.PostgresImage(t), program.NginxImage(t)
	dump := testenv.InstalledPath(testenv.File(t, "/usr/lib/postgresql/*/bin/pg_dump"))
	program.AddCommands(t, &postgres, dump, "/bin/cat", "/bin/mv", "/bin/date")
	// The official image listens on all addresses, and has a directory for its socket.
	postgres.Files["/entrypoint.sh"] = strings.Replace(postgres.Files["/entrypoint.sh"], `"$@"`,
		`"$@" -c 'listen_addresses=*' -k ''`, 1)
	for name, image := range map[string]registrytest.Image{"postgres:17": postgres, "nginx:1.27": nginx} {
		image.OCI = false
		local, _ := registry.Push(name, image)
		replace = append(replace, name, local)
	}
	dir := filepath.Join(checkout, "examples/shop")
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join(e2e.Built.Examples, "shop"))))
	for _, name := range []string{"db.yaml", "front.yaml", "dump.yaml"} {
		path := filepath.Join(dir, name)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(replace...).Replace(string(text))), 0o644))
	}
	return filepath.Join(dir, "shop.yaml")
}
