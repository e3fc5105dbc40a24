package operations

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

var shellScript = regexp.MustCompile("(?s)```sh\n(.*?)```")

// TestDocs_Maintenance takes agents out of service as described in docs/operators/maintenance.md.
func TestDocs_Maintenance(t *testing.T) {
	w := e2e.StartRacks(t)
	doc, err := os.ReadFile("../../docs/operators/maintenance.md")
	require.NoError(t, err)
	me, err := user.Current()
	require.NoError(t, err)
	p := &e2e.Page{World: w, Dir: t.TempDir(),
		Text: strings.NewReplacer("10.0.0.7", "127.0.0.1", "10.0.0.8", "127.0.0.2", "batch 20", "batch 2",
			"by ann", "by "+me.Username, "payments/prod/report", w.JobName("report")).Replace(string(doc))}
	job := w.JobName("web")
	w.Must("deploy", w.JobFile("web", "job: JOB\nkind: service\ninstances: 8\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.02, memory: 16MiB}\nspread: host\nready: {after: 0s}\n"))
	w.Must("deploy", w.JobFile("report", "job: JOB\nkind: batch\ncommand: exec sleep 1000\n"+
		"resources: {cpus: 0.02, memory: 16MiB}\nconstraints: [host = 127.0.0.1]\n"))

	p.RequireOnPage(p.Run(0, "agent drain 127.0.0.1 --reason 'new kernel' --deadline 1h"), "127.0.0.1 is draining.",
		"127.0.0.1 has ", "127.0.0.1 is empty and can be switched off")
	p.Try(0, "agent drain 127.0.0.1") // it is empty already
	p.RequireOnPage(p.Run(0, "agent activate 127.0.0.1"), "127.0.0.1 is active.")

	p.RequireOnPage(p.Run(0, "agent drain --where 'kernel != v6.1' --batch 2 --reason 'kernel 6.1' --detach"),
		"4 agents are draining")
	held := p.Run(0, "agent list --held")
	p.RequireOnPage(held, "; to be drained by ", "no new tasks: drained by ")
	require.Contains(t, strings.Join(strings.Fields(p.Text), " "),
		strings.Join(strings.Fields(strings.SplitN(held, "\n", 2)[0]), " "))
	p.Try(0, "agent activate --where 'has rack'")

	p.RequireOnPage(p.Run(0, "agent drain rack=r1 --reason 'new switch'"), "The same applies")
	p.RequireOnPage(p.Run(0, "status --cluster"), "draining by ")
	p.Run(0, "agent activate rack=r1")

	w.Must("run", w.JobName("report"))
	w.Await(w.JobName("report"), "it runs", func() bool { return w.GetJob(w.JobName("report")).Tasks.Running == 1 })
	p.Try(0, "agent drain 127.0.0.1 --detach")
	w.Await(job, "only the run is left", func() bool {
		return strings.Contains(w.Must("agent", "show", "127.0.0.1"), "1 task left")
	})
	p.RequireOnPage(p.Run(0, "agent show 127.0.0.1"), "runs until it ends")
	p.Try(0, "agent drain 127.0.0.1 --deadline 1s")
	w.Must("job", "remove", "--yes", w.JobName("report")) // otherwise it would run there again
	p.Try(0, "agent activate 127.0.0.1")

	script := shellScript.FindStringSubmatch(p.Text)
	require.NotNil(t, script)
	require.NoError(t, os.WriteFile(filepath.Join(p.Dir, "hosts"), []byte("127.0.0.1\n127.0.0.2\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(p.Dir, "reinstall"),
		fmt.Appendf(nil, "#!/bin/sh\nperigee task list --host $1 && echo reinstalled $1\n"), 0o755))
	c := exec.CommandContext(w.Ctx, "sh", "-c", script[1])
	c.Dir, c.Env = p.Dir,
		append(program.Environment(w.URL), "PATH="+filepath.Dir(e2e.Built.Perigee)+":"+os.Getenv("PATH"))
	c.WaitDelay = time.Second // for its child processes after a timeout
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "reinstalled 127.0.0.1")
	require.Contains(t, string(out), "reinstalled 127.0.0.2")
	require.NotContains(t, w.Must("agent", "list"), "no new tasks")
}
