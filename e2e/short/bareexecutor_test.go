package short

import (
	"context"
	"log"
	"os"
	"os/exec"
	"testing"
	"uuid"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"
)

// bareExecutorArg makes this test program the executor of the bare framework.
const bareExecutorArg = "bare-executor"

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == bareExecutorArg {
		x := bareExecutor{newMesosClient("http://" + os.Getenv("MESOS_AGENT_ENDPOINT") + "/api/v1/executor")}
		log.Fatal(x.serve())
	}
	m.Run()
}

// bareExecutor runs all tasks of an agent concurrently, as its own user and in its own directory, and keeps no logs.
type bareExecutor struct{ agent *mesosClient }

// serve runs tasks until the agent is gone.
func (x bareExecutor) serve() error {
	call := newExecutorCall(executor.Call_SUBSCRIBE)
	call.Subscribe = &executor.Call_Subscribe{}
	next, err := x.agent.subscribe(context.Background(), call)
	for err == nil {
		var e executor.Event
		if err = next(&e); e.Launch != nil {
			go x.run(&e.Launch.Task)
		}
	}
	return err
}

// run runs the command line in a task's data.
func (x bareExecutor) run(task *mesos.TaskInfo) {
	cmd, end := exec.Command("/bin/sh", "-c", string(task.Data)), mesos.TASK_FAILED
	if cmd.Start() == nil {
		x.report(task, mesos.TASK_RUNNING)
		if cmd.Wait() == nil {
			end = mesos.TASK_FINISHED
		}
	}
	x.report(task, end)
}

func (x bareExecutor) report(task *mesos.TaskInfo, state mesos.TaskState) {
	id, call := uuid.New(), newExecutorCall(executor.Call_UPDATE)
	call.Update = &executor.Call_Update{Status: mesos.TaskStatus{
		TaskID: task.TaskID, State: &state, Source: mesos.SOURCE_EXECUTOR.Enum(), UUID: id[:],
	}}
	if err := x.agent.call(context.Background(), call); err != nil {
		log.Fatal(err)
	}
}

func newExecutorCall(kind executor.Call_Type) *executor.Call {
	return &executor.Call{
		Type:        kind,
		FrameworkID: mesos.FrameworkID{Value: os.Getenv("MESOS_FRAMEWORK_ID")},
		ExecutorID:  mesos.ExecutorID{Value: os.Getenv("MESOS_EXECUTOR_ID")},
	}
}
