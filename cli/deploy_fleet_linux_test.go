package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const (
	fleetBatch    = "job: JOB\nkind: batch\ncommand: ./run\nresources: {cpus: 0.05, memory: 64MiB}\n"
	fleetWorker   = service + "ready: {after: 2s}\nupdate: {deadline: 10s}\n"
	secondVersion = "env: {V: second}\n"
	fixedVersion  = "env: {V: hotfix}\n"
)

// fleetDir writes a file for each text, whose job is shop/test/w00, w01 and so on.
func (w *world) fleetDir(texts ...[]string) string {
	dir := w.TempDir()
	for i, text := range slices.Concat(texts...) {
		name := fmt.Sprintf("w%02d", i)
		text = strings.ReplaceAll(text, "JOB", "shop/test/"+name)
		require.NoError(w, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o644))
	}
	return dir
}

func copies(n int, text string) []string { return slices.Repeat([]string{text}, n) }

// pairOf returns a file with the jobs JOB and JOB-b.
func pairOf(a, b string) string { return a + "---\n" + strings.Replace(b, "JOB", "JOB-b", 1) }

// expect runs a command, checks its exit status and a part of its output, and returns all of that.
func (w *world) expect(code int, fragment string, args ...string) string {
	w.Helper()
	return w.launch(w.Context(), args...)(code, fragment)
}

// launch runs a command until it blocks. The returned function waits for its end, like expect.
func (w *world) launch(ctx context.Context, args ...string) func(code int, fragment string) string {
	var out, errs bytes.Buffer
	ended := make(chan int, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		ended <- cli.Run(ctx, args, cli.Streams{Out: &out, Err: &errs, Environ: []string{"PERIGEE_API=" + w.Base()}})
	}()
	bubble.Wait()
	return func(code int, fragment string) string {
		w.Helper()
		got := <-ended
		text := out.String() + errs.String()
		require.Equal(w, code, got, text)
		require.Contains(w, text, fragment)
		return text
	}
}

func (w *world) awaitSecondDeploy(job string) {
	bubble.Eventually(w.T, "the command deploys "+job, func() bool { return w.job(job).Deploy == 2 })
}

func TestIndependent_DeploysMoreThanAGroup(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const flow = "job: JOB\nkind: workflow\ntasks: {load: {run: shop/test/w60, pool: db}}\n"
		dir := w.fleetDir(copies(60, fleetBatch), []string{fleetBatch, "pool: shop/db\nslots: 1\n"})
		first := w.jobFile("flow", flow)
		w.expect(3, "--independent", "deploy", dir)
		w.expect(7, "62 jobs: 62 to create, 0 to change, 0 unchanged.", "plan", first, dir)
		w.expect(0, "62 files: 62 deployed.", "deploy", "--independent", first, dir, first)
		before := w.job("shop/test/w00").IntentRevision
		w.expect(0, `"unchanged": 62`, "deploy", "--independent", first, dir, "-o", "json")
		require.Equal(t, before, w.job("shop/test/w00").IntentRevision, "an unchanged file writes nothing")

		var large []string
		for i := range 51 {
			large = append(large, strings.Replace(fleetBatch, "JOB", fmt.Sprint("JOB", i), 1))
		}
		w.expect(3, "split the file", "deploy", "--independent", w.jobFile("large", strings.Join(large, "---\n")))
	})
}

func TestIndependent_ContinuesPastEarlierFailures(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.expect(0, "12 deployed", "deploy", "--independent", w.fleetDir(copies(12, fleetWorker)))
		dir := w.fleetDir(copies(10, oversized(fleetWorker)), copies(2, fleetWorker+secondVersion))
		w.expect(11, "12 files: 10 failed, 2 not started.", "deploy", "--independent", dir)
		w.expect(11, "12 files: 2 deployed, ", "deploy", "--independent", dir)
	})
}

func TestIndependent_KeepsAFileTogether(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		dir := w.fleetDir([]string{pairOf(fleetBatch, oversized(fleetWorker)), fleetBatch,
			"job: JOB\nkind: workflow\ntasks: {load: {run: shop/test/w00}}\n",
			"job: JOB\nkind: workflow\ntasks: {load: {run: shop/test/missing}}\n"})
		out := w.expect(11, "4 files: 1 deployed, 1 rejected, 1 failed, 1 not started.", "deploy", "--independent", dir)
		require.Contains(t, out, "needs "+dir)
		w.expect(4, "shop/test/w00", "status", "shop/test/w00")
		w.expect(11, "shop/test/w00: removed by the rollback", "deploy", filepath.Join(dir, "w00.yaml"))
	})
}

func TestIndependent_ContinuesAfterAnInterruption(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		dir := w.fleetDir(copies(1, pairOf(fleetWorker, fleetWorker)), copies(9, fleetWorker))
		deploy := []string{"deploy", "--independent", dir, "--idempotency-key", "build-1"}
		w.expect(124, "8 in progress, 2 not started.", append(deploy, "--timeout", "500ms")...)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(500*time.Millisecond, cancel)
		w.launch(ctx, deploy[:3]...)(130, "8 in progress, 2 not started.")
		w.expect(0, "10 files: 10 deployed.", deploy...)
		require.EqualValues(t, 1, w.job("shop/test/w01").LatestDeploy.Number)
	})
}

func TestIndependent_KeepsNewerChanges(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.expect(0, "12 deployed", "deploy", "--independent", w.fleetDir(copies(12, fleetWorker)))
		dir := w.fleetDir(copies(11, fleetWorker+secondVersion), copies(1, fleetWorker))
		build := []string{"deploy", "--independent", "--replace", "--idempotency-key", "build-1", dir}
		end := w.launch(t.Context(), build...)
		w.awaitSecondDeploy("shop/test/w00")
		w.must("job", "remove", "--yes", "shop/test/w09")
		for _, name := range []string{"w10", "w11"} {
			w.must("deploy", "--detach", w.jobFile(name, fleetWorker+fixedVersion))
		}
		require.Contains(t, end(13, "9 deployed, 1 unchanged, 2 superseded."),
			"Even a run without --again replaces the change of shop/test/w09")
		require.Equal(t, "hotfix", w.job("shop/test/w10").Spec.Env["V"])
		require.Equal(t, "hotfix", w.job("shop/test/w11").Spec.Env["V"])
		w.expect(13, "3 superseded.", build...)
		require.Equal(t, "hotfix", w.job("shop/test/w11").Spec.Env["V"])
		require.Equal(t, "hotfix", w.job("shop/test/w10").Spec.Env["V"])
	})
}

func TestIndependent_RepeatedKeepsAHotfix(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(5, fleetWorker)))
		dir := w.fleetDir(copies(4, fleetWorker+secondVersion), copies(1, oversized(fleetWorker)))
		build := []string{"deploy", "--independent", dir}
		w.expect(124, "5 in progress", append(build, "--timeout", "500ms")...)
		w.must("cancel", "shop/test/w00")
		w.awaitDeployEnd("shop/test/w04", 2, api.DeployRolledBack)
		for _, job := range []string{"shop/test/w01", "shop/test/w02", "shop/test/w03"} {
			w.awaitDeployEnd(job, 2, api.DeploySucceeded)
		}
		w.must("deploy", w.jobFile("w01", fleetWorker+fixedVersion))
		w.must("rollback", "--yes", "shop/test/w02")
		w.must("bounce", "shop/test/w03")

		out := w.expect(11, "1 unchanged, 3 superseded, 1 failed.", build...)
		require.Contains(t, out, "shop/test/w01 got this spec with deploy 2, and")
		require.Contains(t, out, "run the command with --again")
		require.NotContains(t, out, "never got this spec")
		require.Equal(t, "hotfix", w.job("shop/test/w01").Spec.Env["V"])
		require.Empty(t, w.job("shop/test/w02").Spec.Env)

		w.expect(2, "--again is only for --independent", "deploy", "--again", dir)
		w.expect(11, "3 deployed, 1 unchanged, 1 failed.", append(build, "--again")...)
		require.Equal(t, "second", w.job("shop/test/w01").Spec.Env["V"])
	})
}

func TestIndependent_WaitsOnlyForRestarts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(2, fleetWorker)))
		w.must("bounce", "--detach", "shop/test/w00")
		w.must("deploy", "--detach", w.jobFile("w01", oversized(fleetWorker)))
		dir := w.fleetDir(copies(2, fleetWorker+secondVersion))
		w.expect(5, "1 started, 1 rejected.", "deploy", "--independent", "--detach", dir)
		w.expect(0, "2 deployed.", "deploy", "--independent", "--replace", dir)
	})
}

func TestDeployGroup_ReturnsWhenTheGroupEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		version := func(env string) string { return w.jobFile("a", pairOf(fleetWorker+env, fleetWorker+env)) }
		w.must("deploy", version(""))
		end := w.launch(t.Context(), "deploy", version(secondVersion))
		w.awaitSecondDeploy("shop/test/a")
		w.must("deploy", "--detach", w.jobFile("a-b", fleetWorker+fixedVersion))
		end(13, "shop/test/a-b: skipped: superseded by a deploy")
		w.must("pause", "--tasks", "shop/test/a")
		w.expect(0, "resume", "deploy", "--replace", version(""))
	})
}

func TestDeploy_RetryNamesWhatRunsNow(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		for name, text := range map[string]string{
			"single": fleetBatch + secondVersion, "group": pairOf(fleetBatch+secondVersion, fleetBatch),
		} {
			job, old := "shop/test/"+name, w.jobFile(name, fleetBatch)
			build := []string{"deploy", w.jobFile(name, text), "--idempotency-key"}
			w.must("deploy", old)
			expectRetries := func(code int, fragment string) {
				w.expect(code, fragment, append(build, name)...)
				w.expect(code, fragment, append(build, name+"-unchanged", "--detach")...)
			}
			expectRetries(0, "")
			expectRetries(0, "")
			spec := w.job(job).Spec
			put := func() []string {
				out, err := w.PutJob(t.Context(), spec,
					client.PutOptions{WriteOptions: client.WriteOptions{IdempotencyKey: job}})
				require.NoError(t, err)
				return out.Failures
			}
			require.Empty(t, append(put(), put()...))
			bubble.Advance(time.Second)
			w.must("rollback", "--yes", job)
			expectRetries(13, job+" now has another spec, from deploy 3")
			require.Len(t, put(), 1)
			w.must("job", "remove", "--yes", job)
			expectRetries(13, job+" has been removed")
			w.must("deploy", old)
			w.must("deploy", w.jobFile(name, fleetBatch+fixedVersion))
			expectRetries(13, job+" now has another spec, from deploy 2")
		}
	})
}

func TestManyJobs_ShowTheSameThingOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(14, fleetBatch)))
		changed := fleetBatch + "env: {V: second, QUEUE: JOB}\n"
		dir := w.fleetDir(copies(12, changed), []string{changed + "retries: 7\n", fleetBatch})
		out := w.expect(7, "14 jobs: 0 to create, 13 to change, 1 unchanged.", "plan", dir)
		for _, once := range []string{"env.V", "shop/test/${name}", "retries", "each of 13 jobs"} {
			require.Equal(t, 1, strings.Count(out, once), "%s in %s", once, out)
		}
		dir = w.fleetDir(copies(20, strings.Replace(fleetBatch, "JOB", "JOB_x", 1)))
		for _, command := range []string{"validate", "plan", "deploy"} {
			require.Equal(t, 1, strings.Count(w.expect(3, "and 14 more", command, dir), "is not a job"))
		}
		dir = w.fleetDir(copies(3, "job: JOB\nkind: workflow\ntasks: {load: {run: shop/test/missing}}\n"))
		require.Equal(t, 1, strings.Count(w.expect(3, "also in specs[1]", "deploy", dir), "tasks.load"))
	})
}

func TestRollback_SkipsTheVersionOfAFailedGroup(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", w.jobFile("a", fleetWorker+fixedVersion))
		w.must("deploy", w.jobFile("a", fleetWorker))
		w.expect(11, "rolled back", "deploy", w.jobFile("a", pairOf(fleetWorker+secondVersion, oversized(fleetWorker))))
		w.expect(0, "`perigee rollback shop/test/a --to 1`", "rollback", "--yes", "shop/test/a")
		require.Empty(t, w.job("shop/test/a").Spec.Env)
	})
}

func TestIndependent_ShowsOneCauseOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", w.jobFile("w00", fleetWorker+secondVersion))
		w.must("deploy", "--independent", w.fleetDir(copies(2, fleetWorker)))
		out := w.expect(10, "`perigee bounce`", "deploy", "--independent", w.fleetDir(copies(3, oversized(fleetWorker))))
		require.Contains(t, out, "failed:\n  shop/test/w00  shop/test/w01  shop/test/w02\n")
		require.Equal(t, 1, strings.Count(out, "No agent is large enough"))
	})
}

func TestIndependent_RepeatsNoCancelledDeploy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(9, fleetWorker)))
		dir := w.fleetDir(copies(9, fleetWorker+secondVersion))
		w.must("deploy", "--independent", "--detach", dir)
		end := w.launch(t.Context(), "deploy", "--independent", dir)
		bubble.Advance(500 * time.Millisecond)
		w.must("cancel", "shop/test/w08")
		end(13, "8 deployed, 1 superseded.")
		require.Empty(t, w.job("shop/test/w08").Spec.Env)
	})
}
