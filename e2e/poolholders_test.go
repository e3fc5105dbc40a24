package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPool_NamesItsHolders(t *testing.T) {
	w := begin(t)
	w.must("pool", "set", w.team+"/db", "1")
	for _, name := range []string{"holder", "waiter"} {
		w.must("deploy", w.file(name, "job: JOB\nkind: workflow\n"+
			"tasks: {load: {pool: db, command: sleep 1000, resources: {cpus: 0.05, memory: 32MiB}}}\n"))
		w.must("run", w.job(name))
	}
	w.await(w.job("waiter"), "explain names the holder", func() bool {
		return strings.Contains(w.must("explain", w.job("waiter")), "held by load of "+w.job("holder"))
	})
	require.Regexp(t, w.job("holder")+`/\S+ +load`, w.must("pool", "show", w.team+"/db"))
	require.Contains(t, w.must("pool", "list", "--team", w.team), w.team+"/db")
	require.NotContains(t, w.must("pool", "list", "--team", "other"), w.team+"/db")
	b := browse(t, w.url)
	b.open("/ui/pools")
	b.awaitText(w.job("holder") + " load")
}
