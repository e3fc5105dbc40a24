package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
)

// probe tries one feature. Its commands need no program but the shell.
type probe struct {
	name   string
	run    func(context.Context, *probeJob) error
	advice string // if it fails
}

const (
	cgroupsV2Advice = "with cgroups v2, clusterd also needs --agent_subsystems=cpu,memory and " +
		"--systemd_enable_support=false, and its release 0.9.0 " +
		"needs both controllers in /sys/fs/cgroup/mesos/cgroup.subtree_control"
	limitAdvice = "start the agent with --launcher=linux and --isolation=cgroups/cpu,cgroups/mem,…; " + cgroupsV2Advice
	swapAdvice  = "if it has these, set mesos.user to root, or write 0 to /sys/fs/cgroup/mesos/memory.swap.max"
)

// probesFor returns the probes for an image on a containerizer, or for no image if c is "".
// The first one only starts a task.
func (p *prober) probesFor(c api.Containerizer) []probe {
	start, limit := "see the agent's log; "+cgroupsV2Advice, limitAdvice
	switch c {
	case api.ContainerizerMesos:
		start = "check that the image has /bin/sh, and that the agent reaches its registry and has " +
			"--isolation=filesystem/linux,docker/runtime,…"
	case api.ContainerizerDocker:
		start = "check that the image has /bin/sh, and that `docker run` can start it on the agent (--docker_socket)"
		limit = "see the warnings of `docker info`: the kernel needs cgroup_enable=memory"
	}
	probes := []probe{
		{"a task", func(ctx context.Context, j *probeJob) error { return j.run(ctx, "true") }, start},
		{"the memory limit", p.probeMemoryLimit, limit},
		{"a sidecar", probeSidecar(""), "see the executor's log, the file stderr in the task's sandbox"},
		{"a volume", probeVolume, "give the agent unreserved disk in --resources and an absolute --work_dir, and " +
			"allow volumes in the masters' --acls (docs/operators/operations.md#credentials-for-mesos)"},
	}
	if p.Config.Access.Exec {
		probes = append(probes, probe{"exec", probeExec, "let the agent's containers reach api.public_url, also with " +
			"a WebSocket, and set api.tls.ca if its certificate is from your own CA"})
	}
	if c == api.ContainerizerMesos {
		probes = append(probes, probe{"a sidecar with its own image", probeSidecar(p.Probe.Image),
			"set mesos.user to root; an agent with --authenticate_http_readwrite or --acls also needs " +
				"--authenticate_http_executors and --jwt_secret_key"})
	}
	return probes
}

// adviceFor returns the advice for an error, given that for the feature.
func (p *prober) adviceFor(err error, advice string) string {
	switch status := statusOf(err); {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return "set PERIGEE_TOKEN to a token of an operator of team " + p.Probe.Team + ", or set --probe-team"
	case status == http.StatusUnprocessableEntity:
		return "choose a --probe-image and a --probe-team that this cluster accepts"
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("raise --timeout if the machine needs more than %s, or %s",
			api.Duration(p.Probe.Timeout), advice)
	case errors.Is(err, errSwap):
		return advice + "; " + swapAdvice
	}
	return advice
}

// allocateScript uses a number of MiB. If it survives, its exit status says whether the machine has swap.
const allocateScript = `if command -v dd >/dev/null; then
	dd if=/dev/zero of=/dev/null bs=$((%[1]d * 1048576)) count=1 || exit
else
	chunk=x; while [ ${#chunk} -lt 1048576 ]; do chunk=$chunk$chunk; done
	i=0; while [ $i -lt %[1]d ]; do eval "copy$i=\$chunk"; i=$((i + 1)); done
fi
while read -r name size unit; do
	if [ "$name" = SwapTotal: ] && [ "$size" != 0 ]; then exit %[2]d; fi
done </proc/meminfo`

const exitSwap = 64

var errSwap = errors.New("the agent has swap")

func (p *prober) probeMemoryLimit(ctx context.Context, j *probeJob) error {
	size := 2 * (probeMemory + p.Config.Executor.Memory) // a task can also use the rest of its executor's share
	task, err := j.runUntil(ctx, fmt.Sprintf(allocateScript, size/api.MiB, exitSwap), "failed")
	switch {
	case err != nil || task.Reason == "CONTAINER_LIMITATION_MEMORY":
		return err
	case task.State == "finished":
		return fmt.Errorf("a task with %s used %s", probeMemory, size)
	case task.ExitCode != nil && *task.ExitCode == exitSwap:
		return fmt.Errorf("a task with %s used %s, and %w", probeMemory, size, errSwap)
	}
	return errors.New("the task did not end as out of memory: " + task.Message)
}

func probeSidecar(image string) func(context.Context, *probeJob) error {
	return func(ctx context.Context, j *probeJob) error {
		const file = `"$MESOS_SANDBOX/from-sidecar"`
		j.spec.Sidecars = []api.Sidecar{
			{Name: "probe", Image: image, Command: "echo >" + file, OnExit: api.ExitNext, Retries: new(0)},
		}
		return j.run(ctx, requireFile(file))
	}
}

// probeVolume checks that a run finds the file of the one before.
func probeVolume(ctx context.Context, j *probeJob) error {
	const file = `"$PERIGEE_VOLUME_PROBE/from-first-run"`
	volume := api.Volume{Name: "probe", Path: "perigee-probe", Size: 8 * api.MiB}
	if j.spec.Image != "" {
		volume.Path = "/" + volume.Path
	}
	j.spec.Volumes = []api.Volume{volume}
	if err := j.run(ctx, "echo >"+file); err != nil {
		return err
	}
	return j.run(ctx, requireFile(file))
}

func requireFile(file string) string {
	return fmt.Sprintf("[ -s %[1]s ] || { echo %[1]s is missing >&2; exit 1; }", file)
}

func probeExec(ctx context.Context, j *probeJob) error {
	j.spec.Stop = &api.Stop{Grace: new(api.Duration(time.Millisecond))} // a stopped shell handles no signal
	task, err := j.runUntil(ctx, "while :; do kill -STOP $$; done", "running")
	if err != nil {
		return err
	}
	if task.State != "running" {
		return errors.New(task.Message)
	}
	var out strings.Builder
	command := api.Exec{
		Command: []string{"/bin/sh", "-c", `read -r word; echo "$word $PERIGEE_TASK"`}, Reason: frameworkName,
	}
	start := time.Now()
	status, err := j.client.Exec(ctx, task.ID, command,
		client.ExecStreams{In: strings.NewReader("in\n"), Out: &out, Err: &out})
	if err == nil && (status != 0 || out.String() != "in "+task.ID+"\n") {
		return fmt.Errorf("the command printed %q, and exited with status %d", out.String(), status)
	}
	if err == nil && time.Since(start) >= taskexec.ConnectTimeout {
		return fmt.Errorf("the executor did not connect to the scheduler within %s, so the agent ran the command; "+
			"secrets, identity and outputs have no such fallback", taskexec.ConnectTimeout)
	}
	return err
}
