package cli

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestVolumeRemove_SaysHowToCheckAMountDisk(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/volumes/v1":    api.PersistentVolume{ID: "v1", Job: "shop/prod/db", Host: "a1", Mount: "/mnt/a"},
		"DELETE /v1/volumes/v1": api.Changed{Changed: true},
	})
	code, _, errs := r.run("volume", "remove", "v1", "--force")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "at /mnt/a on a1: check that /mnt/a/perigee-volume has the ID v1.")
	require.Empty(t, r.lastWrite())

	code, _, errs = r.run("volume", "remove", "v1", "--yes", "--force")
	require.Zero(t, code, errs)
	require.Contains(t, r.lastWrite(), "force=true")
}

func TestVolume_ShowsNoStaleUsageAsCurrent(t *testing.T) {
	t.Parallel()
	v := api.PersistentVolume{ID: "v1",
		Usage: &api.VolumeUsage{UsedBytes: 3 << 30, AvailableBytes: 1 << 30, Stale: true}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/volumes/v1": v, "GET /v1/volumes": api.Page[api.PersistentVolume]{Items: []api.PersistentVolume{v}},
	})
	_, out, _ := r.run("volume", "show", "v1")
	require.Regexp(t, `unknown; it was 3.*GiB \(75%\)`, out)
	_, out, _ = r.run("volume", "list")
	require.Contains(t, out, "v1")
	require.NotContains(t, out, "75%")
}

func TestVolume_ShowsHowOverfullItIs(t *testing.T) {
	t.Parallel()
	v := api.PersistentVolume{ID: "v1", Size: 16 * api.MiB, Usage: &api.VolumeUsage{UsedBytes: 40 << 20}}
	r := newFakeAPI(t, map[string]any{
		"GET /v1/volumes/v1": v, "GET /v1/volumes": api.Page[api.PersistentVolume]{Items: []api.PersistentVolume{v}},
	})
	_, out, _ := r.run("volume", "show", "v1")
	require.Contains(t, out, "(250%)")
	_, out, _ = r.run("volume", "list")
	require.Contains(t, out, "250%")
}

func TestVolumeExec_TellsAScriptOnlyOfALongWait(t *testing.T) {
	t.Parallel()
	for startsAfter, want := range map[time.Duration]bool{quietWait / 2: false, 2 * quietWait: true} {
		synctest.Test(t, func(t *testing.T) {
			stderr, w := io.Pipe()
			s := client.ExecStreams{In: strings.NewReader(""), Err: w}
			defer announceWait(&s)()
			time.AfterFunc(startsAfter, func() { _, _ = io.ReadAll(s.In) })
			time.AfterFunc(time.Minute, func() { w.Close() })
			text, err := io.ReadAll(stderr)
			require.NoError(t, err)
			require.Equal(t, want, strings.Contains(string(text), "Waiting up to 2 minutes"))
		})
	}
}

func TestVolumeAbandon_WarnsOfAvailabilityBeforeItAsks(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/volumes/v1": api.PersistentVolume{ID: "v1", Task: "t-1"},
		"GET /v1/volumes/v2": api.PersistentVolume{ID: "v2"},
	})
	_, _, errs := r.run("volume", "abandon", "v1")
	require.Regexp(t, `(?s)stops task t-1 .* availability.*Pass --yes`, errs)
	_, _, errs = r.run("volume", "abandon", "v2")
	require.NotContains(t, errs, "warning")
}

func TestVolumeAbandon_WarnsOfTheEmptyVolumeWithYes(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/volumes/v1":          api.PersistentVolume{ID: "v1"},
		"POST /v1/volumes/v1/abandon": api.Changed{Changed: true},
		"GET /v1/volumes/v2":          api.PersistentVolume{ID: "v2", Orphaned: "the job was removed"},
		"POST /v1/volumes/v2/abandon": api.Changed{Changed: true},
	})
	_, _, errs := r.run("volume", "abandon", "v1", "--yes")
	require.Contains(t, errs, "starts on empty volumes")
	_, _, errs = r.run("volume", "abandon", "v2", "--yes")
	require.Empty(t, errs)
}
