package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

func TestAmounts(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{-time.Second: "0s", 59 * time.Second: "59s", 61 * time.Second: "1m",
		47 * time.Hour: "47h", 49 * time.Hour: "2d"} {
		require.Equal(t, want, shortDuration(d))
	}
	for b, want := range map[api.Bytes]string{
		0: "0B", 64 * api.MiB: "64MiB", 1536 * api.MiB: "1.5GiB", 20 * api.GiB: "20GiB",
	} {
		require.Equal(t, want, formatSize(b))
	}
	require.Equal(t, "0.1", formatNumber(0.1))
	require.Equal(t, "4", formatNumber(4))
}

func TestTarget(t *testing.T) {
	t.Parallel()
	for s, want := range map[string]struct {
		target
		instance, run bool
	}{
		"ab12-000001":                  {target: target{task: "ab12-000001"}},
		"a/b/c":                        {target: target{job: "a/b/c"}},
		"a/b/c/0":                      {target: target{job: "a/b/c", rest: "0"}, instance: true},
		"a/b/c/20261121T023735Z":       {target: target{job: "a/b/c", rest: "20261121T023735Z"}, run: true},
		"a/b/c/20261121T023735Z-00000": {target: target{job: "a/b/c", rest: "20261121T023735Z-00000"}, run: true},
	} {
		got, err := parseTarget(s)
		require.NoError(t, err)
		require.Equal(t, want.target, got)
		_, instance := got.instance()
		require.Equal(t, want.instance, instance, s)
		require.Equal(t, want.run, got.isRun(), s)
	}
	for _, s := range []string{"", "a/b", "a/b/c/", "a/b/c/d/e", "A/b/c"} {
		_, err := parseTarget(s)
		require.Equal(t, exit.Usage, exitCode(err), s)
	}
}

var ansiEscape = lazyregexp.New("\x1b\\[[0-9;]*m")

func TestTable_AlignsColoredCells(t *testing.T) {
	t.Parallel()
	o := &output{color: true}
	table := o.table("JOB", "STATE", "NOTE")
	table.Add("a/b/c", o.state("running"), "first\nsecond")
	table.Add("longer/b/c", o.state("in_progress"), "")
	require.Equal(t, "JOB         STATE        NOTE\n"+
		"a/b/c       running      first second\n"+
		"longer/b/c  in progress  -\n", ansiEscape().ReplaceAllString(table.String(), ""))
	require.Contains(t, table.String(), "\x1b[32mrunning\x1b[0m")
}
