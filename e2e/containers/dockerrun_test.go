package containers

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/dockerrun"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/isolation"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

// TestDockerRun compares what a process observes in a task and with `docker run`.
func TestDockerRun(t *testing.T) {
	e2e.RequireImages(t)
	t.Parallel()
	const team = "oracle"
	agent := mesostest.AgentOptions{Images: true, Docker: dockertest.New(t), Resources: "cpus:64;mem:65536;disk:20480"}
	if hasCNI() {
		agent.CNI = agent.Docker.Network
	}
	key := filepath.Join(t.TempDir(), "key")
	first, last := imageSeeds(t)
	var hostDirs []string
	for range last - first + 1 {
		hostDirs = append(hostDirs, t.TempDir())
	}
	require.NoError(t, os.WriteFile(key, []byte(secrets.NewKey()), 0o600))
	c := e2e.StartCluster(t, team, mesostest.Options{Agents: []mesostest.AgentOptions{agent}})
	c.SchedulerIP = agent.ListenIP(1) // for secrets on a bridge
	scheduler, err := c.StartScheduler(t.Context(), team, "--secrets-key", key,
		"--images-volumes", strings.Join(hostDirs, ","), "--images-cni-network", mesostest.CNINetwork,
		"--images-privileges", team+"="+strings.Join(dockerrun.Privileges, ","+team+"="))
	require.NoError(t, err)
	w, registry, base := e2e.NewWorld(t, scheduler.URL), registrytest.Start(t), dockerrun.BaseImage(t, "../..")
	secret := api.SecretRequest{Fields: map[string]string{dockerrun.SecretField: dockerrun.SecretValue}}
	_, err = w.SetSecret(w.Ctx, team+"/"+dockerrun.SecretName, secret, client.WriteOptions{})
	require.NoError(t, err)
	w.Must("image", "warm", registry.PushBuilt("probe:base", base)) // Mesos can fail concurrent pulls of one layer

	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			hostDir := hostDirs[seed-first]
			o := oracleWorld{e2e.NewWorld(t, scheduler.URL), dockerrun.Generate(seed, hostDir), agent.Docker, hostDir}
			o.Spec.Job = fmt.Sprint(team, "/test/seed-", seed)
			o.Spec.Image = registry.PushBuilt(fmt.Sprint("probe:", seed), o.Scenario.Image(t, base))
			want := o.runInDocker()
			o.compareWith(want, api.ContainerizerDocker)
			if o.Spec.Network == api.NetworkBridge && agent.CNI == nil {
				o.Spec.Network = api.NetworkHost // devcluster has no CNI
				want = o.runInDocker()
			}
			o.compareWith(want, api.ContainerizerMesos)
		})
	}
}

func imageSeeds(t *testing.T) (first, last uint64) {
	const variable = "PERIGEE_TEST_IMAGE_SEEDS"
	from, to, _ := strings.Cut(cmp.Or(os.Getenv(variable), fmt.Sprint("1-", testtier.Size(3, 20))), "-")
	first, err1 := strconv.ParseUint(from, 10, 32)
	last, err2 := strconv.ParseUint(cmp.Or(to, from), 10, 32)
	require.True(t, err1 == nil && err2 == nil && first <= last, "%s must be a seed, or a range: 1-500", variable)
	return first, last
}

type oracleWorld struct {
	*e2e.World
	*dockerrun.Scenario
	engine  *dockertest.Engine
	hostDir string
}

// replaceHostDir puts an equal directory in the place of the host's, and marks the old one.
func (w oracleWorld) replaceHostDir() {
	old := filepath.Join(w.TempDir(), "old")
	require.NoError(w, os.Rename(w.hostDir, old))
	require.NoError(w, os.WriteFile(filepath.Join(old, "replaced"), nil, 0o644))
	require.NoError(w, os.Rename(w.TempDir(), w.hostDir))
}

func (w oracleWorld) runInDocker() dockerrun.Observation {
	name := program.UniqueName(path.Base(w.Spec.Job))
	cmd := w.engine.Command(w.Ctx, append([]string{"run", "--rm"}, w.DockerArgs(w, name)...)...)
	var output, errs strings.Builder
	cmd.Stderr = &errs
	stdout, err := cmd.StdoutPipe()
	require.NoError(w, err)
	require.NoError(w, cmd.Start())
	for lines := bufio.NewScanner(io.TeeReader(stdout, &output)); lines.Scan(); {
		if lines.Text() == "ready" {
			grace := "60"
			if w.IgnoresStop() {
				grace = "1"
			}
			_, err := w.engine.Docker("stop", "-t", grace, name)
			require.NoError(w, err)
		}
	}
	err = cmd.Wait()
	require.Contains(w, output.String(), "\nready\n", "%s: %v: %s", cmd, err, &errs)
	return dockerrun.Parse(output.String(), cmd.ProcessState.ExitCode())
}

// compareWith compares a run that exits, and then one in the same container that is stopped. That ends the container.
func (w oracleWorld) compareWith(want dockerrun.Observation, containerizer api.Containerizer) {
	w.Spec.Containerizer = containerizer
	scenario, err := json.Marshal(w.Scenario)
	require.NoError(w, err)
	w.Logf("%s", scenario)
	_, err = w.PutJob(w.Ctx, &w.Spec, client.PutOptions{})
	require.NoError(w, err)
	compare := func(run string, want, got dockerrun.Facts) {
		for _, difference := range w.Compare(want, got) {
			w.Errorf("%s, %s run: %s", containerizer, run, difference)
		}
	}
	first, firstTask := w.runProbe(false)
	compare("first", want.Start, first.Start)
	w.replaceHostDir()
	second, secondTask := w.runProbe(true)
	compare("second", want.Start, second.Start)
	compare("second", want.End, second.End)
	isWarm := strings.Contains(secondTask.Sandbox, "/executors/"+firstTask.ID+"/")
	if w.ReusesContainer() {
		require.True(w, isWarm, "%s: the second run got no warm container", containerizer)
	}
}

func (w oracleWorld) runProbe(stop bool) (dockerrun.Observation, *api.Task) {
	job := w.Spec.Job
	started, err := w.StartRuns(w.Ctx, job,
		[]api.NewRun{{Parameters: map[string]string{"exit": fmt.Sprint(!stop)}}}, client.WriteOptions{})
	require.NoError(w, err)
	var run *api.Run
	hasEnded := func() bool {
		run, err = w.Client.Run(w.Ctx, job, started.Runs[0])
		require.NoError(w, err)
		return run.EndedAt != nil
	}
	if stop {
		w.Await(job, "the probe is ready", func() bool {
			return hasEnded() || run.Task != "" && strings.Contains(w.readLog(run.Task, api.LogStdout), "\nready\n")
		})
		_, _ = w.CancelRun(w.Ctx, job, run.ID, client.WriteOptions{}) // if it has ended, the checks below say why
	}
	w.Await(job, "the run has ended", func() bool { return hasEnded() && w.LastTask(job).EndedAt != nil })
	task := w.LastTask(job)
	if task.State != "finished" && task.State != "killed" {
		w.Fatalf("%s: %s\n%s", task.State, task.Message, w.readLog(task.ID, api.LogStderr))
	}
	var output string
	w.Await(job, "its log is readable", func() bool {
		output = w.readLog(task.ID, api.LogStdout)
		return output != ""
	})
	return dockerrun.Parse(output, exitStatus(task)), task
}

// exitStatus returns the status that Docker would report. Of a stopped task, only the message has it.
func exitStatus(task *api.Task) int {
	match := regexp.MustCompile(`^stopped: .*?(?:status (\d+)|(SIG\w+))`).FindStringSubmatch(task.Message)
	switch {
	case task.ExitCode != nil:
		return *task.ExitCode
	case match == nil:
		return -1 // it had to be killed, which no probe should need
	case match[2] != "":
		return 128 + int(unix.SignalNum(match[2]))
	}
	status, _ := strconv.Atoi(match[1])
	return status
}

// readLog returns "" if the log isn't available.
func (w oracleWorld) readLog(task, stream string) string {
	log, err := w.ReadLog(w.Ctx, task, client.LogOptions{Stream: stream, Lines: -1})
	if err != nil {
		return ""
	}
	defer log.Close()
	var text strings.Builder
	for line, err := log.Next(); err == nil; line, err = log.Next() {
		text.WriteString(line.Line + "\n")
	}
	return text.String()
}

// hasCNI reports whether Mesos's own containerizer gets a bridge. The kernel of scripts/cgroups-v2 has no NAT.
func hasCNI() bool { return mesostest.Enabled() && !isolation.IsV2() }
