package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const stagedApp = `job: shop/app
kind: service
command: ./serve
variables:
  build: {required: true}
  cpus: 0.05
  batch: 100
  region: {type: string, default: none}
  flags: [a]
env: {BUILD: "${build}", BATCH: "${batch}", REGION: "${region}"}
setup: ${flags}
resources: {cpus: "${cpus}", memory: 64MiB}
update: {deadline: 10s}
stages:
  devel: {}
  live: {variables: {region: eu}}
`

func (w *world) requireEnv(job, build, batch, region string) {
	w.Helper()
	require.Equal(w, map[string]string{"BUILD": build, "BATCH": batch, "REGION": region}, w.job(job).Spec.Env)
}

func TestVariables_AreKept(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const job = "shop/devel/app"
		file := w.jobFile("app", stagedApp)
		w.expect(3, "build", "deploy", file, "--stage=devel", "--keep-variables")
		w.must("deploy", file, "--stage=devel", "--set=build=0012", "--set=flags=b,c d")
		require.Equal(t, api.Variables{"build": "0012", "flags": `["b","c d"]`}, w.deploy(job, 1).Variables.Values)
		require.Contains(t, w.must("deploy", "show", job, "1"), "0012")
		w.expect(11, "rolled back", "deploy", file, "--stage=devel", "--set=build=bad", "--set=cpus=1000")

		changed := w.jobFile("app", strings.Replace(stagedApp, "batch: 100", "batch: 500", 1))
		require.Regexp(t, `build +0012 +deploy 1 of shop/devel/app.*\n.*\nbatch +500 +\S*\.yaml:7`,
			w.expect(7, "100 → 500", "plan", changed, "--stage=devel", "--keep-variables"))
		w.must("deploy", changed, "--stage=devel", "--keep-variables")
		w.requireEnv(job, "0012", "500", "none")
		require.Equal(t, []string{"b", "c d"}, w.job(job).Spec.Setup)

		w.must("deploy", changed, "--stage=devel", "--keep-variables", "--set=build=next")
		w.requireEnv(job, "next", "500", "none")
		w.must("rollback", job, "--yes")
		w.must("bounce", job)
		w.must("deploy", file, "--stage=devel", "--keep-variables")
		w.requireEnv(job, "0012", "100", "none")
	})
}

func TestVariables_PromoteABuild(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		file := w.jobFile("app", stagedApp)
		promote := []string{"deploy", file, "--stage=live", "--variables-from=devel"}
		w.expect(3, "there is no job shop/devel/app", promote...)
		w.must("deploy", file, "--stage=devel", "--set=build=good", "--set=region=test", "--set=batch=7")
		w.must("deploy", file, "--stage=devel", "--set=build=bad", "--set=cpus=1000", "--detach")
		w.expect(5, "with other variables in progress", "deploy", file, "--stage=devel", "--keep-variables")
		w.must(promote...)
		w.requireEnv("shop/live/app", "good", "7", "eu")
		w.must(append(promote, "--set=batch=8")...)
		w.requireEnv("shop/live/app", "good", "8", "eu")
		w.expect(2, "--keep-variables", "deploy", file, "--stage=live", "--variables-from=live")
	})
}

func TestVariables_OfAnEarlierDeployAreUnknownUntilGiven(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const job = "shop/devel/app"
		file := w.jobFile("app", stagedApp)
		w.must("deploy", file, "--stage=devel", "--set=build=a")
		spec := w.job(job).Spec
		spec.Env["BUILD"] = "b"
		_, err := w.PutJob(w.Context(), spec, client.PutOptions{})
		require.NoError(t, err)
		w.awaitDeployEnd(job, 2, api.DeploySucceeded)
		w.expect(3, "has stored no variables", "deploy", file, "--stage=devel", "--keep-variables")

		w.must("deploy", file, "--stage=devel", "--set=build=b")
		w.must("deploy", file, "--stage=devel", "--keep-variables")
		require.EqualValues(t, 2, w.job(job).LatestDeploy.Number)
	})
}

func TestVariables_OfAJobWithoutAnyAreKnown(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		file := w.jobFile("app", service+"variables: {batch: 100}\nenv: {BATCH: '${batch}'}\n")
		w.must("deploy", file)
		w.must("deploy", file, "--keep-variables")
		require.Empty(t, w.deploy("shop/test/app", 1).Variables.Values)
	})
}

func TestVariables_AreMaskedOnScreens(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		file := w.jobFile("app", pairOf(service+"variables: {pg: none}\nenv: {DB_PASSWORD: '${pg}'}\n",
			service+"variables: {pg: none}\n"))
		w.must("deploy", file, "--set=pg=correct-horse")
		for _, command := range [][]string{
			{"plan", file, "--keep-variables"}, {"plan", file, "--set=pg=correct-horse", "-o", "json"},
			{"deploy", "show", "shop/test/app"}, {"deploy", "show", "shop/test/app-b"},
		} {
			out := w.must(command...)
			require.Contains(t, out, "***", command)
			require.NotContains(t, out, "correct-horse", command)
		}
		require.NotContains(t, w.must("bounce", "shop/*/*", "--yes", "-o", "json"), "correct-horse")
	})
}

func TestVariables_DoNotMoveARelativeArtifact(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		file := w.jobFile("app", service+"variables: {build: {required: true}}\nartifacts: [{uri: '${build}'}]\n")
		w.must("deploy", file, "--set=build=file://./doc.go")
		w.expect(3, "whose directory is unknown", "deploy", file, "--keep-variables")
	})
}

func TestIndependent_DeploysADatabaseBeforeItsMigration(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		dir := w.fleetDir([]string{service + "update: {before: ./migrate}\n" +
			"files: {db: {endpoints: {service: shop/test/w01, port: sql, line: $(HOST)}}}\n",
			oversized(fleetWorker) + "ports: [sql]\n"})
		w.expect(10, "2 files: 1 failed, 1 not started.", "deploy", "--independent", dir)
		w.expect(10, "2 files: 1 failed, 1 not started.", "deploy", "--independent", dir+"/w00.yaml", dir+"/w01.yaml")
	})
}

func TestIndependent_DeploysAnAppBesideAHotfixOfItsDatabase(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const database = fleetWorker + "ports: [sql]\n"
		w.must("deploy", w.jobFile("w01", database))
		w.must("deploy", w.jobFile("w01", database+fixedVersion))
		dir := w.fleetDir([]string{service + "update: {before: ./migrate}\n" +
			"files: {db: {endpoints: {service: shop/test/w01, port: sql, line: $(HOST)}}}\n", database})
		w.expect(13, "2 files: 1 started, 1 superseded.", "deploy", "--independent", "--wait=false", dir)
	})
}

func TestVariables_AboveTheLimitAreNotStored(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		file := w.jobFile("app", stagedApp)
		w.must("deploy", file, "--stage=devel", "--set=build=1")
		w.expect(0, "take more than 24KiB, so they are not stored",
			"deploy", file, "--stage=devel", "--set=build="+strings.Repeat("2", api.MaxVariables))
		require.Nil(t, w.deploy("shop/devel/app", 2).Variables)
		w.expect(3, "unknown value", "deploy", file, "--stage=devel", "--keep-variables")
	})
}
