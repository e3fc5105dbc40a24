package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestPool_NamesItsHolders(t *testing.T) { bubble.Run(t, testPool_NamesItsHolders) }
func testPool_NamesItsHolders(t *testing.T) {
	w := begin(t)
	w.must("pool", "set", "shop/db", "1")
	for _, name := range []string{"holder", "waiter"} {
		w.must("deploy", w.jobFile(name, "job: JOB\nkind: workflow\n"+
			"tasks: {load: {pool: db, command: sleep 1000, resources: {cpus: 0.05, memory: 32MiB}}}\n"))
		w.must("run", "shop/test/"+name)
	}
	bubble.Eventually(t, "explain names the holder", func() bool {
		return strings.Contains(w.must("explain", "shop/test/waiter"), "held by load of shop/test/holder")
	})
	require.Regexp(t, `shop/test/holder/\S+ +load`, w.must("pool", "show", "shop/db"))
	require.Contains(t, w.must("pool", "list", "--team", "shop"), "shop/db")
	require.NotContains(t, w.must("pool", "list", "--team", "other"), "shop/db")
}
