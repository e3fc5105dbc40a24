package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

var update = flag.Bool("update", false, "record the transcripts from the Mesos in "+mesostest.Variable)

// scenarioTimeout is far above the half minute of the slowest scenario.
const scenarioTimeout = 3 * time.Minute

// imageScenarios need an agent that runs images.
var imageScenarios = []string{"volume", "image-pull", "image-executor", "image-terminal", "memory", "persistent-mount"}

func TestMain(m *testing.M) {
	if code, ok := devcluster.RunHidden(); ok {
		os.Exit(code)
	}
	if len(os.Args) == 3 && os.Args[1] == hookArgument {
		os.Exit(callHook(os.Args[2]))
	}
	_ = syscall.Setgroups(nil) // executors inherit those of root's login; other users cannot change theirs
	os.Exit(m.Run())
}

// TestConformance compares a cluster with the recorded transcripts: devcluster, or real Mesos if the tests run on it.
func TestConformance(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	require.True(t, mesostest.Enabled() || !*update, "transcripts are recorded only from real Mesos: set %s",
		mesostest.Variable)
	program := filepath.Join(t.TempDir(), "conformance")
	build := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // it also runs in images without libraries
	output, err := build.CombinedOutput()
	require.NoError(t, err, string(output))

	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			skipUnsupported(t, s.name)
			output, err := runScenario(t, program, s.name)
			require.NoError(t, err, output)
			require.Contains(t, output, "1 passed, 0 failed", "the scenario must not be skipped")
		})
	}
}

func skipUnsupported(t *testing.T, name string) {
	if name == "no-image" || slices.Contains(imageScenarios, name) {
		testenv.RequireMounts(t)
	}
	if name == "docker-timeout" || name == "docker-restart" || name == "docker-hang" {
		testtier.Require(t, testtier.All)
	}
	if name == "memory" && (!devcluster.LimitsMemory() || devcluster.HasCgroupsV2()) {
		t.Skip("needs the memory controller of cgroups v1")
	}
}

// runScenario runs a scenario on a new cluster, and returns the program's output.
func runScenario(t *testing.T, program, name string) (string, error) {
	golden := filepath.Join("golden", name+".txt")
	if _, err := os.ReadFile(golden); !*update { // read here, so that Go's test cache notices a change
		require.NoError(t, err)
	}
	start := startDevcluster
	if mesostest.Enabled() {
		start = startMesos
	}
	var engine *dockertest.Engine
	if strings.HasPrefix(name, "docker-") {
		engine = dockertest.New(t)
	}
	c := start(t, name, engine)
	if engine != nil {
		c.hooks["docker-restart"] = engine.Restart
		c.hooks["docker-pause"], c.hooks["docker-resume"] = engine.Pause, engine.Resume
	}
	args := []string{
		"-master", "http://" + c.master, "-master2", "http://" + c.standby, "-image-master", "http://" + c.master,
		"-run", "^" + name + "$",
	}
	if mesostest.Enabled() {
		args = append(args, "-allow-apache")
	}
	if *update {
		args = append(args, "-update")
	}
	ctx, cancel := context.WithTimeout(t.Context(), scenarioTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, program, append(args, serveHooks(t, c.hooks)...)...).CombinedOutput()
	return string(output), errors.Join(err, c.close())
}
