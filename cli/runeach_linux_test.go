package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestEach_ChecksAllRowsAndCountsEmptyOnes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, table := begin(t), filepath.Join(t.TempDir(), "rows.csv")
		w.must("deploy", w.jobFile("sum", fleetBatch+"parameters: {n: {type: int}}\n"))
		expect := func(code int, fragment, rows string) {
			require.NoError(t, os.WriteFile(table, []byte("n,resources.cpus\n"+rows), 0o644))
			w.expect(code, fragment, "run", "shop/test/sum", "--each", table)
		}
		oneRequest := strings.Repeat("1,\n", api.MaxRunsPerCall)
		expect(3, "rows.csv:5002: parameters.n", oneRequest+"x,\n")
		expect(3, "rows.csv:5002: resources.cpus", oneRequest+"1,64\n")
		require.Zero(t, w.job("shop/test/sum").Tasks)
		expect(0, "skipped 2 rows without values", "1,\n\"\",\n\n,\n2,\n")
		bubble.Eventually(t, "two runs start", func() bool { return w.job("shop/test/sum").Tasks.Running == 2 })
	})
}
