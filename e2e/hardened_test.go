package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// acls is the JSON of Mesos's --acls.
type acls map[string]any

var anyEntity = map[string]any{"type": "ANY"}

func entity(value string) map[string]any { return map[string]any{"values": []string{value}} }

func (a acls) allow(name string, principals any, field string, objects any) {
	a[name] = []any{map[string]any{"principals": principals, field: objects}}
}

// documentedACLs returns the ACLs of masters and agents that allow the principal perigee what docs/reference/mesos.md
// lists, and no more.
func documentedACLs(t *testing.T) (masters, agents acls) {
	t.Helper()
	page, err := os.ReadFile("../docs/reference/mesos.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| ACL | On | Object | Without it |\n| --- | --- | --- | --- |\n")
	require.True(t, found, "docs/reference/mesos.md has no table of ACLs")
	table, _, _ = strings.Cut(table, "\n\n")
	masters, agents = acls{"permissive": false}, acls{"permissive": false}
	objects := map[string]any{
		"any":               anyEntity,
		"`mesos.role`":      entity("perigee"),
		"`mesos.user`":      entity("root"),
		"`mesos.principal`": entity("perigee"),
		"`/containers`":     entity("/containers"),
	}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, " | ")
		field, object, _ := strings.Cut(cells[2], ": ")
		require.Contains(t, objects, object, row)
		for _, name := range regexp.MustCompile(`[a-z_]+`).FindAllString(cells[0], -1) {
			for on, list := range map[string]acls{"masters": masters, "agents": agents} {
				if strings.Contains(cells[1], on) {
					list.allow(name, entity("perigee"), strings.Trim(field, "`"), objects[object])
				}
			}
		}
	}
	return masters, agents
}

// startHardened starts a cluster with credentials, executor authentication, the documented ACLs, and TLS if Mesos has
// it. It returns the flags that a scheduler needs there. The cluster's operator calls have the principal operator.
func startHardened(t *testing.T) (*cluster, []string) {
	t.Helper()
	if !mesostest.Enabled() {
		t.Skip("needs real Mesos: devcluster has neither ACLs nor executor authentication")
	}
	dir := t.TempDir()
	write := func(name string, content any) string {
		text, err := json.Marshal(content)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		return filepath.Join(dir, name)
	}
	masterACLs, agentACLs := documentedACLs(t)
	masterACLs.allow("register_agents", anyEntity, "agents", anyEntity)
	masterACLs.allow("update_maintenance_schedules", entity("operator"), "machines", anyEntity)
	secret, operatorSecret := rand.Text(), rand.Text()
	opts := mesostest.Options{
		Agents: []mesostest.AgentOptions{{Images: true}, {Images: true}},
		Credentials: write("credentials.json", map[string]any{"credentials": []map[string]string{
			{"principal": "perigee", "secret": secret}, {"principal": "operator", "secret": operatorSecret}}}),
		MasterFlags: []string{"--acls=file://" + write("master-acls.json", masterACLs)},
		AgentFlags:  []string{"--acls=file://" + write("agent-acls.json", agentACLs)},
	}
	flags := []string{"--mesos-principal", "perigee", "--mesos-secret", secret}
	client, scheme := http.DefaultClient, "http"
	if mesostest.HasSSL() {
		opts.AgentFlags = append(opts.AgentFlags,
			"--authenticate_http_executors=true", "--jwt_secret_key="+write("jwt.key", rand.Text()))
	}
	tlsErr := checkMesosTLS(t)
	t.Run("TLS", func(t *testing.T) {
		if tlsErr != nil {
			t.Skipf("the cluster runs without TLS: %v", tlsErr)
		}
		authority := tlstest.NewAuthority(t, dir)
		opts.TLS = &mesostest.TLS{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
		authority.IssueMesos(opts.TLS.Cert, opts.TLS.Key, "127.0.0.1", "127.0.0.2")
		flags = append(flags, "--mesos-tls", "--mesos-ca", authority.File)
		client, scheme = mesosClient(authority), "https"
	})
	c := startCluster(t, "hardened", opts)
	c.operator, c.operatorURL = client, fmt.Sprintf("%s://operator:%s@%s/api/v1", scheme, operatorSecret, c.master)
	return c, flags
}

// Every feature that calls Mesos works with only the permissions that the docs list.
func TestHardenedCluster(t *testing.T) {
	t.Parallel()
	c, flags := startHardened(t)
	s, err := c.startScheduler(t.Context(), "hardened", append(flags, "--mesos-usage-interval", "1s")...)
	require.NoError(t, err)
	const service = "job: JOB\nkind: service\ncommand: echo hello; echo kept >file; exec sleep 1000\n" +
		"resources: {cpus: 0.05, memory: 32MiB}\nready: {after: 0s}\n"
	const batch = "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"
	image, _ := registrytest.Start(t).Push("shell:1", program.ImageWithCommands(t, "/bin/sh", "/bin/sleep", "/bin/cat"))
	serves := func(w *world, more string) string {
		job := w.job("web")
		w.must("deploy", w.file("web", service+more))
		w.await(job, "its log can be read", func() bool { return w.must("logs", job+"/0") == "hello\n" })
		return job
	}
	commands := func(w *world, more string) {
		job := serves(w, more)
		require.Equal(w, result{3, "kept\n", ""}, w.cli("exec", job+"/0", "--", "sh", "-c", "cat file; exit 3"))
		cat := boundedCommand(w, built.perigee, "exec", job+"/0", "cat")
		cat.Env, cat.Stdin = program.Environment(w.url), strings.NewReader("piped")
		output, err := cat.CombinedOutput()
		require.NoError(w, err, "%s", output)
		require.Equal(w, "piped", string(output))
	}
	for _, test := range []test{
		{"LogsOfAnIdleAgent", func(w *world) { // first, since an agent forgets the user of a framework that has left it
			w.must("deploy", w.file("once", batch+"command: echo done\nisolation: fresh\n"))
			w.must("run", w.job("once"), "--wait")
			require.Eventually(w, func() bool {
				return strings.Contains(c.real.LogTails(), "Cleaning up framework")
			}, timeout, 50*time.Millisecond)
			require.Equal(w, "done\n", w.must("logs", w.job("once")))
		}},
		{"Doctor", func(w *world) {
			r := w.cli(append([]string{"doctor", "--config", os.DevNull, "--mesos-master", c.master,
				"--api-listen", "127.0.0.1:0",
				"--journal-url", "file://" + w.TempDir(), "--history-url", "none"}, flags...)...)
			require.Zero(w, r.code, r.out+r.errors)
			require.Contains(w, r.out, "2 of 2 agents can run tasks")
			require.Contains(w, r.out, "2 of 2 agents run container images")
			require.NotRegexp(w, `(?m)^warning +(calls +the master|exec|agents)`, r.out)
		}},
		{"FilesAndUsage", func(w *world) {
			job := serves(w, "")
			files, err := http.Get(w.url + "/v1/tasks/" + w.tasks(job)[0].ID + "/files")
			require.NoError(w, err)
			files.Body.Close()
			require.Equal(w, http.StatusOK, files.StatusCode)
			w.await(job, "its usage is known", func() bool {
				return strings.Contains(w.must("top", job, "--once"), job)
			})
		}},
		{"Exec", func(w *world) { commands(w, "") }},
		{"WarmImage", func(w *world) {
			require.Equal(w, 2, strings.Count(w.must("images", "warm", image), "  ready after "))
		}},
		{"ExecInAnImage", func(w *world) { commands(w, "image: "+image+"\n") }},
		{"SidecarInAnImage", func(w *world) {
			if !mesostest.HasSSL() {
				w.Skip("needs executor authentication, which Mesos has only if it was built with SSL")
			}
			w.must("deploy",
				w.file("fed", batch+"command: cat data\nsidecars: [{name: feed, image: '"+image+
					"', command: echo fed >data, on_exit: next}]\n"))
			require.Equal(w, "fed\n", w.must("run", w.job("fed"), "--logs"))
		}},
		{"DrainAndMaintenance", func(w *world) {
			job := serves(w, "")
			first := w.tasks(job)[0]
			w.must("agents", "drain", first.Host, "--reason", "new kernel")
			w.must("agents", "activate", first.Host)
			o := &operators{w, c}
			second := o.tasksOn("", job)[0]
			require.NotEqual(w, first.Host, second.Host)
			o.scheduleMaintenance(o.machine(second.Agent))
			w.await(job, "it has left the machine", func() bool { return len(o.tasksOn(second.Agent, job)) == 0 })
			w.awaitReady(job, 1)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, s.url)
			t.Cleanup(w.removeAll)
			test.setup(w)
		})
	}
	t.Run("Restore", func(t *testing.T) {
		w := newWorld(t, s.url)
		serves(w, "")
		backup := filepath.Join(t.TempDir(), "backup")
		w.must("state", "backup", backup)
		require.NoError(t, s.End(w.ctx, syscall.SIGTERM))
		var plan outlook
		require.NoError(t,
			json.Unmarshal(
				[]byte(
					w.must(
						append([]string{"state", "restore", backup, "--config", os.DevNull, "--mesos-master", c.master,
							"--journal", "file://" + t.TempDir(), "--dry-run", "-o", "json"}, flags...)...)), &plan))
		require.Positive(t, plan.Outlook.Kept, "tasks that Mesos shows")
	})
	require.NotContains(t, s.Stderr.String(), "rejects")
}
