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
		expect(2, `line 4, "Total,": it looks like a row of totals`, "1,\n2,\nTotal,\n")
		require.Zero(t, w.job("shop/test/sum").Tasks)
		expect(0, "skipped 2 rows without values", "1,\n\"\",\n\n,\n2,\n")
		bubble.Eventually(t, "two runs start", func() bool { return w.job("shop/test/sum").Tasks.Running == 2 })
		expect(0, "skipped 1 header, the first in line 3", "1,\nn,resources.cpus\n2,\n")
		require.NoError(t, os.WriteFile(table, []byte("March\nn\n1\n"), 0o644))
		w.expect(2, `line 1, "March": it looks like a title`, "run", "shop/test/sum", "--each", table)
		w.must("run", "shop/test/sum", "--each", table, "--accept-row", "1")
	})
}

func TestRun_StopsAtItsLimits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, file := begin(t), filepath.Join(t.TempDir(), "rows")
		w.must("deploy", w.jobFile("sum", fleetBatch+"parameters: {n: {}, text: {default: x}}\n"))
		expect := func(fragment string, args ...string) {
			w.expect(2, fragment, append([]string{"run", "shop/test/sum"}, args...)...)
		}
		large := "text=" + strings.Repeat("x", 120_000)
		expect("4000 runs exceed the limit of 8 MiB together: start at most 69", "--count", "4000", "--param", large)

		require.NoError(t, os.WriteFile(file, []byte(strings.Repeat("1\n", 4000)), 0o644))
		expect("4000 runs exceed the limit of 8 MiB together: start at most 69", "--each", "n="+file, "--param", large)

		require.NoError(t, os.WriteFile(file, []byte("n\n"+strings.Repeat("1\n", 250_001)), 0o644))
		expect("more than 250000 rows", "--each", file)
		expect("more than 250000 rows", "--each", "text="+file)

		require.NoError(t, os.Truncate(file, 8<<30))
		expect("larger than the limit of 8 MiB", "--each", file)
		require.Zero(t, w.job("shop/test/sum").Tasks)
	})
}
