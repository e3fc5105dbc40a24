package cli_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRollback_UndoesAFleet(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(4, fleetWorker)))
		w.must("deploy", w.jobFile("w03", fleetWorker+secondVersion))
		out := w.must("deploy", "--independent", w.fleetDir(copies(5, fleetWorker+secondVersion)))
		id := regexp.MustCompile(`To return to the earlier versions: perigee rollback '\S+' --fleet (\w+)`).FindStringSubmatch(out)
		require.NotNil(t, id, out)
		w.must("deploy", w.jobFile("w02", fleetWorker+fixedVersion))
		w.must("bounce", "shop/test/w01")
		requireVersions := func(want ...string) {
			t.Helper()
			var got []string
			for _, name := range []string{"w00", "w01", "w02", "w03", "w04"} {
				got = append(got, w.job("shop/test/" + name).Spec.Env["V"])
			}
			require.Equal(t, want, got)
		}

		undo := []string{"rollback", "shop/*/*", "--fleet", id[1]}
		asked := w.run(undo...)
		require.Equal(t, 2, asked.code)
		require.Regexp(t, `(?s)w02 \(changed since.*w04 \(created by.*w00.*w01.*Roll back 2 jobs\?`, asked.stderr)
		w.expect(4, "no job of shop/*/* has a deploy of the fleet", "rollback", "shop/*/*", "--fleet", "typo", "--yes")
		requireVersions("second", "second", "hotfix", "second", "second")
		for range 2 {
			w.must(append(undo, "--yes")...)
			requireVersions("", "", "hotfix", "second", "second")
		}

		w.expect(2, "--to is for one job", "rollback", "shop/*/*", "--to", "1", "--yes")
		w.expect(0, "w04 (no earlier deploy)", "rollback", "shop/*/*", "--yes")
		requireVersions("", "", "second", "", "second")
	})
}

func TestPatterns_ScaleAndRead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(2, fleetWorker), []string{fleetBatch}))
		w.must("deploy", w.jobFile("other", service))
		w.must("run", "shop/test/w02")
		const pattern = "shop/*/w*"
		require.Contains(t, w.run("scale", pattern, "1").stderr, "Scale 2 jobs to 1 instance each?")
		require.Len(t, regexp.MustCompile(`4/4`).FindAllString(w.must("status", pattern), -1), 2)
		w.expect(0, "w02 (not a service)", "scale", pattern, "1", "--yes", "--wait")
		require.Len(t, regexp.MustCompile(`1/1`).FindAllString(w.must("status", pattern), -1), 2)

		for _, command := range [][]string{
			{"status"}, {"explain"}, {"job", "list"}, {"task", "list"}, {"deploy", "list"}, {"run", "list"},
		} {
			out := w.must(append(command, pattern)...)
			require.Contains(t, out, "shop/test/w02", command)
			require.NotContains(t, out, "other", command)
			require.Equal(t, 2, w.run(append(command, "shop/test/[")...).code, command)
		}
	})
}

func TestRollback_UndoesFleetsOneAfterTheOther(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		for _, version := range []string{"", secondVersion, fixedVersion} {
			w.must("deploy", "--independent", w.fleetDir(copies(1, fleetWorker+version)))
		}
		for i, want := range []string{"second", ""} {
			w.must("rollback", "shop/*/*", "--yes", "--fleet", w.deploy("shop/test/w00", uint32(3-i)).Fleet)
			require.Equal(t, want, w.job("shop/test/w00").Spec.Env["V"])
		}
	})
}

func TestRollback_OfAFleetNamesTheCountsThatStay(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(3, fleetWorker)))
		smaller := strings.Replace(fleetWorker, "instances: 4", "instances: 2", 1)
		out := w.must("deploy", "--independent",
			w.fleetDir([]string{smaller + secondVersion, smaller, fleetWorker + secondVersion}))
		require.Contains(t, out, "earlier number of instances: perigee scale shop/test/w00 shop/test/w01 4\n")

		out = w.expect(0, "keeps its 2 instances: to return to the 4 of the earlier spec too, run `perigee scale "+
			"shop/test/w00 4`", "rollback", "shop/*/*", "--yes", "--fleet", w.deploy("shop/test/w00", 2).Fleet)
		require.Equal(t, 1, strings.Count(out, "keeps its"))
		w.must("scale", "shop/test/w00", "shop/test/w01", "4", "--yes")
		require.Equal(t, 4, w.job("shop/test/w01").Instances)
	})
}

func TestRollback_OfAFleetNamesTheJobsThatAGroupHasYetToChange(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.must("deploy", "--independent", w.fleetDir(copies(1, pairOf(fleetWorker, fleetWorker))))
		changed := fleetWorker + secondVersion
		w.expect(124, "in progress", "deploy", "--independent", w.fleetDir(copies(1, pairOf(changed, changed))),
			"--timeout", "500ms")
		w.expect(5, "has not reached it", "rollback", "shop/*/*-b", "--yes",
			"--fleet", w.deploy("shop/test/w00", 2).Fleet)
	})
}

// withLongHistory gives shop/test/w00 as many specs as a job keeps. It returns a function that deploys a version.
func (w *world) withLongHistory() func(version string, flags ...string) (fleet string) {
	for i := range 10 {
		w.must("deploy", w.jobFile("w00", fmt.Sprintf("%senv: {V: v%d}\n", fleetWorker, i+1)))
	}
	return func(version string, flags ...string) string {
		dir := w.fleetDir(copies(1, fleetWorker+"env: {V: "+version+"}\n"))
		w.must(append([]string{"deploy", "--independent", dir}, flags...)...)
		return w.job("shop/test/w00").LatestDeploy.Fleet
	}
}

func TestFleet_KeepsAHotfixOfWhichOnlyABounceIsLeft(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		fleet := w.withLongHistory()("second")
		w.must("deploy", w.jobFile("w00", fleetWorker+fixedVersion))
		w.must("bounce", "shop/test/w00")
		for _, version := range []string{"", secondVersion} {
			w.expect(11, "rolled back", "deploy", w.jobFile("w00", oversized(fleetWorker)+version))
		}
		w.expect(5, "changed since", "rollback", "shop/*/*", "--yes", "--fleet", fleet)
		w.expect(13, "has changed it since", "deploy", "--independent", w.fleetDir(copies(1, fleetWorker+secondVersion)))
		require.Equal(t, "hotfix", w.job("shop/test/w00").Spec.Env["V"])
	})
}

// A job with many deploys drops those whose spec a bounce or a later deploy repeats.
func TestRollback_UndoesFleetsWhoseSpecsWereRepeatedSince(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		deploy := w.withLongHistory()
		var fleets []string
		for _, version := range []string{"b", "v10", "c"} {
			w.must("bounce", "shop/test/w00")
			fleets = append(fleets, deploy(version, "--again"))
		}
		for i, want := range slices.Backward([]string{"v10", "b", "v10"}) {
			w.must("rollback", "shop/*/*", "--yes", "--fleet", fleets[i])
			require.Equal(t, want, w.job("shop/test/w00").Spec.Env["V"])
		}
	})
}

func TestRollback_OfChangesInPlaceRestartsNoTask(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		for _, deadline := range []string{"10s", "20s", "30s"} {
			w.must("deploy", w.jobFile("w00", strings.Replace(fleetWorker, "10s", deadline, 1)))
		}
		taskIDs := func() []string {
			return regexp.MustCompile(`"id": "[^"]+"`).FindAllString(w.must("task", "list", "shop/test/w00", "-o", "json"), -1)
		}
		before := taskIDs()
		require.Len(t, before, 4)
		w.must("rollback", "shop/test/w00", "--yes", "--to", "2")
		w.must("rollback", "shop/test/w00", "--yes", "--to", "1")
		require.Equal(t, before, taskIDs())
	})
}

func TestIndependent_PrintsTheUndoOfTheCommandThatItContinues(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		files := func(text string) string { return w.fleetDir([]string{text, pairOf(text, text)}) }
		slow := strings.Replace(fleetWorker, "after: 2s", "after: 7s", 1)
		w.must("deploy", "--independent", files(slow))
		dir := files(slow + secondVersion)
		w.expect(124, "in progress", "deploy", "--independent", dir, "--timeout", "500ms")
		out := w.expect(0, "2 deployed", "deploy", "--independent", dir)
		require.NotContains(t, out, "reachable")

		undo := regexp.MustCompile(`earlier versions: perigee (.*)`).FindStringSubmatch(out)[1]
		w.must(append(strings.Fields(strings.ReplaceAll(undo, "'", "")), "--yes")...)
		for _, job := range []string{"w00", "w01", "w01-b"} {
			require.Empty(t, w.job("shop/test/"+job).Spec.Env, job)
		}
	})
}
