package browser

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

func TestPool_NamesItsHolders(t *testing.T) {
	w := e2e.Begin(t)
	w.Must("pool", "set", w.Team+"/db", "1")
	for _, name := range []string{"holder", "waiter"} {
		w.Must("deploy", w.JobFile(name, "job: JOB\nkind: workflow\n"+
			"tasks: {load: {pool: db, command: sleep 1000, resources: {cpus: 0.05, memory: 32MiB}}}\n"))
		w.Must("run", w.JobName(name))
	}
	w.Await(w.JobName("waiter"), "explain names the holder", func() bool {
		return strings.Contains(w.Must("explain", w.JobName("waiter")), "held by load of "+w.JobName("holder"))
	})
	require.Regexp(t, w.JobName("holder")+`/\S+ +load`, w.Must("pool", "show", w.Team+"/db"))
	require.Contains(t, w.Must("pool", "list", "--team", w.Team), w.Team+"/db")
	require.NotContains(t, w.Must("pool", "list", "--team", "other"), w.Team+"/db")
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/pools")
	b.AwaitText(w.JobName("holder") + " load")
}
