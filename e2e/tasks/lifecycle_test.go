package tasks

import (
	"slices"
	"testing"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/lifecycle"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// lifecycleTests add to lifecycle.Basics, which package smoke runs for PEX files.
var lifecycleTests = []e2e.Scenario{
	{Name: "KilledExecutorIsReplaced", Test: killedExecutorIsReplaced},
	{Name: "ShortRunsHaveAllStates", Test: shortRunsHaveAllStates},
	{Name: "RunGetsMemoryByEarlierRuns", Test: runGetsMemoryByEarlierRuns},
	{Name: "RunHasItsOwnSize", Test: runHasItsOwnSize},
	{Name: "RunsAsOne", Test: runsAsOne},
	{Name: "KilledExecutorDuringRun", Test: killedExecutorDuringRun},
	{Name: "SidecarKeepsFailing", Test: sidecarKeepsFailing},
	{Name: "StopIsCutShort", Test: stopIsCutShort},
	{Name: "HookHangs", Test: hookHangs},
	{Name: "RunsWithSidecars", Test: runsWithSidecars},
	{Name: "OutputsOutliveTheTask", Test: outputsOutliveTheTask},
	{Name: "EndpointsInAFile", Test: endpointsInAFile},
}

// guestTests are lifecycleTests that need nested containers, which Docker lacks.
var guestTests = []e2e.Scenario{
	{Name: "SidecarsInOtherImages", Test: sidecarsInOtherImages},
	{Name: "RunsWithSidecarsInOtherImages", Test: runsWithSidecarsInOtherImages},
}

// alsoInImages names the tests that every tier repeats in a container image. The tier All repeats all of them.
var alsoInImages = []string{
	"ServiceDeployedFromFile", "SidecarsAndHooks", "WithoutShellAndUsers", "Volumes", "EndpointsInAFile",
}

func TestTasks_OfPEXFiles(t *testing.T) {
	t.Parallel()
	e2e.RunScenarios(t, e2e.PEXFile{}, slices.Concat(lifecycleTests, guestTests)...)
}

func TestTasks_InImages(t *testing.T) {
	e2e.RequireImages(t)
	t.Parallel()
	app := pushApp(registrytest.Start(t))
	repeatInImage(t, app, slices.Concat(lifecycle.Basics, lifecycleTests, guestTests))
	e2e.RunScenarios(t, app, imageTests...)
	e2e.RunScenarios(t, app, e2e.Scenario{Name: "AgentsWithoutImages", Test: agentsWithoutImages})
}

func TestTasks_InDocker(t *testing.T) {
	e2e.RequireDocker(t)
	t.Parallel()
	app := pushAppForDocker(registrytest.Start(t))
	repeatInImage(t, app, slices.Concat(lifecycle.Basics, lifecycleTests, imageTests))
}

func repeatInImage(t *testing.T, app e2e.InImage, tests []e2e.Scenario) {
	for _, test := range tests {
		t.Run(test.Name, func(t *testing.T) {
			if !slices.Contains(alsoInImages, test.Name) {
				testtier.Require(t, testtier.All)
			}
			test.Run(t, app)
		})
	}
}

func appImage(t testing.TB) registrytest.Image {
	t.Helper()
	image := program.PythonImage(t, "../testdata/app")
	image.Entrypoint = []string{"python3", "-m", "app"}
	return image
}

func pushApp(r *registrytest.Registry) e2e.InImage {
	r.Helper()
	name, _ := r.Push("app:1", appImage(r))
	return e2e.InImage{Name: name}
}

// pushAppForDocker is like pushApp, with an OCI manifest.
func pushAppForDocker(r *registrytest.Registry) e2e.InImage {
	r.Helper()
	image := appImage(r)
	image.OCI = true
	name, _ := r.Push("app:oci", image)
	return e2e.InImage{Name: name, Docker: true}
}
