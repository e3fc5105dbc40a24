package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// kind is a kind of task: its program is a PEX file on the agent, or in a container image.
type kind interface {
	// complete completes a job file. The line `app: ARGUMENTS` runs the tests' program, in which $(NAME) is a
	// variable. Other jobs run a command.
	complete(text string) string
}

var (
	appLine  = regexp.MustCompile(`(?m)^app: (.*)$`)
	variable = regexp.MustCompile(`\$\((\w+)\)`)
)

type pexFile struct{}

func (pexFile) complete(text string) string {
	return appLine.ReplaceAllStringFunc(text, func(line string) string {
		return "artifacts: [{uri: WITNESS/app.pex, sha256: SHA256}]\ncommand: exec ./app.pex " +
			variable.ReplaceAllString(strings.TrimPrefix(line, "app: "), `"$$$1"`)
	})
}

type inImage struct {
	name   string // of an image whose entrypoint is the tests' program
	docker bool   // it runs on sharedDocker
}

func (i inImage) complete(text string) string {
	if !strings.Contains(text, "\nimage: ") {
		text = strings.ReplaceAll(text, "job: JOB\n", "job: JOB\nimage: "+i.name+"\n")
	}
	return appLine.ReplaceAllStringFunc(text, func(line string) string {
		return "args: [" + strings.ReplaceAll(strings.TrimPrefix(line, "app: "), " ", ", ") + "]"
	})
}

// lifecycleTests cover the lifecycle of tasks and the operations on them, for all kinds.
var lifecycleTests = []test{
	{"ServiceDeployedFromFile", serviceDeployedFromFile},
	{"KilledProcessIsRestarted", killedProcessIsRestarted},
	{"KilledExecutorIsReplaced", killedExecutorIsReplaced},
	{"ScalePauseResumeRemove", scalePauseResumeRemove},
	{"DeployReplacesOneByOne", deployReplacesOneByOne},
	{"BadVersionIsRolledBack", badVersionIsRolledBack},
	{"SchedulerKilledDuringDeploy", schedulerKilledDuringDeploy},
	{"CommandNotFound", commandNotFound},
	{"LogsOfTheAttemptThatFailed", logsOfTheAttemptThatFailed},
	{"RunWithParameters", runWithParameters},
	{"ShortRunsHaveAllStates", shortRunsHaveAllStates},
	{"RunIsRetried", runIsRetried},
	{"RunGetsMemoryByEarlierRuns", runGetsMemoryByEarlierRuns},
	{"RunHasItsOwnSize", runHasItsOwnSize},
	{"RunCancelled", runCancelled},
	{"RunsAsOne", runsAsOne},
	{"KilledExecutorDuringRun", killedExecutorDuringRun},
	{"CronFires", cronFires},
	{"SidecarsAndHooks", sidecarsAndHooks},
	{"SidecarKeepsFailing", sidecarKeepsFailing},
	{"HookHangs", hookHangs},
	{"RunsWithSidecars", runsWithSidecars},
	{"OutputsOutliveTheTask", outputsOutliveTheTask},
}

// guestTests are lifecycleTests that need nested containers, which Docker lacks.
var guestTests = []test{
	{"SidecarsInOtherImages", sidecarsInOtherImages},
	{"RunsWithSidecarsInOtherImages", runsWithSidecarsInOtherImages},
}

// alsoInImages names the tests that every tier repeats in a container image. The tier All repeats all of them.
var alsoInImages = []string{"ServiceDeployedFromFile", "SidecarsAndHooks", "WithoutShellAndUsers", "Volumes"}

// test is a test in a table.
type test struct {
	name  string
	setup func(*world)
}

func (test test) run(t *testing.T, k kind) {
	c := &shared
	if image, ok := k.(inImage); ok && image.docker {
		c = &sharedDocker
	}
	w := c.begin(t)
	w.kind = k
	test.setup(w)
}

func runLifecycleTests(t *testing.T, k kind, tests []test) {
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { test.run(t, k) })
	}
}

func TestTasks_OfPEXFiles(t *testing.T) {
	t.Parallel()
	runLifecycleTests(t, pexFile{}, slices.Concat(lifecycleTests, guestTests))
}

func TestTasks_InImages(t *testing.T) {
	requireImages(t)
	t.Parallel()
	app := pushApp(registrytest.Start(t))
	repeatInImage(t, app, slices.Concat(lifecycleTests, guestTests))
	runLifecycleTests(t, app, imageTests)
	runLifecycleTests(t, app, []test{{"AgentsWithoutImages", agentsWithoutImages}})
}

func TestTasks_InDocker(t *testing.T) {
	requireDocker(t)
	t.Parallel()
	app := pushAppForDocker(registrytest.Start(t))
	repeatInImage(t, app, slices.Concat(lifecycleTests, imageTests))
}

func repeatInImage(t *testing.T, app inImage, tests []test) {
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if !slices.Contains(alsoInImages, test.name) {
				testtier.Require(t, testtier.All)
			}
			test.run(t, app)
		})
	}
}

// requireImages skips a test if the cluster runs no container images.
func requireImages(t *testing.T) {
	t.Helper()
	if err := checkImages(); err != nil {
		t.Skipf("no tests of container images: %v", err)
	}
}

// requireDocker skips a test if no Docker engine can run.
func requireDocker(t *testing.T) {
	t.Helper()
	if err := dockertest.Check(); err != nil {
		t.Skipf("no tests of Docker: %v", err)
	}
}

func appImage(t testing.TB) registrytest.Image {
	t.Helper()
	image := program.PythonImage(t, "testdata/app")
	image.Entrypoint = []string{"python3", "-m", "app"}
	return image
}

func pushApp(r *registrytest.Registry) inImage {
	r.Helper()
	name, _ := r.Push("app:1", appImage(r))
	return inImage{name: name}
}

// pushAppForDocker is like pushApp, with an OCI manifest.
func pushAppForDocker(r *registrytest.Registry) inImage {
	r.Helper()
	image := appImage(r)
	image.OCI = true
	name, _ := r.Push("app:oci", image)
	return inImage{name: name, docker: true}
}
