package agent

import (
	"encoding/json"
	"slices"
	"time"
)

// State is a Mesos task state.
type State string

// States that an executor reports.
const (
	Starting State = "TASK_STARTING"
	Running  State = "TASK_RUNNING"
	Killing  State = "TASK_KILLING"
	Finished State = "TASK_FINISHED"
	Failed   State = "TASK_FAILED"
	Killed   State = "TASK_KILLED"
)

// ReasonMemory is the reason of a task that has exceeded its memory limit.
const ReasonMemory = "REASON_CONTAINER_LIMITATION_MEMORY"

// ReasonResize is the reason of a task that has not started, because its container cannot be reused.
const ReasonResize = "REASON_CONTAINER_UPDATE_FAILED"

// Status is a status update.
type Status struct {
	Task    string
	State   State
	Message string
	Reason  string // a Mesos reason; may be empty
	Healthy *bool
	Data    []byte
}

// Event is a Subscribed, Launch, Kill, Message or Shutdown.
type Event any

// Subscribed means that the agent has accepted the executor. If there is a task for it, the agent now
// sends it.
type Subscribed struct{}

// Launch tells the executor to run a task.
type Launch struct {
	Task   string
	Data   []byte // data of the TaskInfo
	Memory uint64 // bytes that are allocated to the task and this executor together
}

// Kill tells the executor to stop a task. Grace is nil if the call had no kill policy.
type Kill struct {
	Task  string
	Grace *time.Duration
}

// Message is a framework message. The agent does not authenticate its sender.
type Message struct {
	Data []byte `json:"data"`
}

// Shutdown tells the executor to stop its task and exit.
type Shutdown struct{}

// identifier is the JSON form of all Mesos ids.
type identifier struct {
	Value string `json:"value"`
}

type call struct {
	Type      string     `json:"type"`
	Framework identifier `json:"framework_id"`
	Executor  identifier `json:"executor_id"`
	Subscribe *subscribe `json:"subscribe,omitempty"`
	Update    *update    `json:"update,omitempty"`
}

type subscribe struct {
	Tasks   []json.RawMessage `json:"unacknowledged_tasks"`
	Updates []update          `json:"unacknowledged_updates"`
}

type update struct {
	Status taskStatus `json:"status"`
}

// taskStatus is Mesos's TaskStatus. Its bytes fields are base64 in JSON.
type taskStatus struct {
	Task      identifier `json:"task_id"`
	Executor  identifier `json:"executor_id"`
	State     State      `json:"state"`
	Source    string     `json:"source"`
	Reason    string     `json:"reason,omitempty"`
	Message   string     `json:"message,omitempty"`
	Data      []byte     `json:"data,omitempty"`
	Healthy   *bool      `json:"healthy,omitempty"`
	Timestamp float64    `json:"timestamp"`
	UUID      []byte     `json:"uuid"`
}

type event struct {
	Type       string `json:"type"`
	Subscribed struct {
		Framework struct {
			WebUI string `json:"webui_url"`
		} `json:"framework_info"`
		Container identifier `json:"container_id"`
	} `json:"subscribed"`
	Launch struct {
		Task json.RawMessage `json:"task"`
	} `json:"launch"`
	Kill struct {
		Task   identifier `json:"task_id"`
		Policy struct {
			Grace *struct {
				Nanoseconds int64 `json:"nanoseconds"`
			} `json:"grace_period"`
		} `json:"kill_policy"`
	} `json:"kill"`
	Acknowledged struct {
		Task identifier `json:"task_id"`
		UUID []byte     `json:"uuid"`
	} `json:"acknowledged"`
	Message Message `json:"message"`
	Error   struct {
		Message string `json:"message"`
	} `json:"error"`
}

// taskInfo has the fields of Mesos's TaskInfo that the executor uses. The ledger keeps the original
// JSON.
type taskInfo struct {
	Task      identifier `json:"task_id"`
	Data      []byte     `json:"data"`
	Resources []resource `json:"resources"`
	Executor  struct {
		Resources []resource `json:"resources"`
	} `json:"executor"`
}

type resource struct {
	Name   string `json:"name"`
	Scalar struct {
		Value float64 `json:"value"`
	} `json:"scalar"`
}

// memory returns the memory of the task and its executor in bytes. Each can have several "mem" resources, from
// different reservations.
func (t *taskInfo) memory() uint64 {
	var mebibytes float64
	for _, r := range slices.Concat(t.Resources, t.Executor.Resources) {
		if r.Name == "mem" {
			mebibytes += r.Scalar.Value
		}
	}
	return uint64(mebibytes * (1 << 20))
}
