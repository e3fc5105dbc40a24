package enter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

// procAttrs are the attributes of a task's processes, which the executor sends to the wrapper.
type procAttrs struct {
	Dir          string
	Env          []string
	User         process.User
	Core         *unix.Rlimit // of core dumps; nil keeps the wrapper's
	Sandbox      string       // of the executor's container; "" from older executors
	Capabilities process.Capabilities
	Rlimits      []process.Rlimit
	Confined     bool
	Beside       int      // the process whose namespaces the wrapper must join, or 0
	Mounts       int      // without Beside, the thread whose mount namespace it must join, or 0
	network      *os.File // the task's network namespace; nil if it is the executor's
}

func attrsOf(c process.Command) procAttrs {
	a := procAttrs{Dir: c.Dir, Env: c.Env, User: c.User, Capabilities: c.Capabilities, Rlimits: c.Rlimits}
	if c.IsConfined() {
		a.Confined, a.Beside = true, c.Beside.Pid
	} else if c.Container != nil {
		a.Mounts = c.Container.ID
	}
	return a
}

// WriteAttrs tells a wrapper to start its command like template. w must lead to its descriptor 3. The wrapper itself
// must be in the task's network and under its memory limit.
func WriteAttrs(w io.Writer, template process.Command) error {
	return json.NewEncoder(w).Encode(attrsOf(template))
}

// readAttrs returns the attributes for a wrapper that was started with verb.
func readAttrs(verb, task string) (attrs procAttrs, err error) {
	switch verb {
	case agentVerb:
		return queryAttrs(SocketDir(os.Getenv("PERIGEE_CACHE")), task)
	case agentVerbInImage:
		return queryAttrs(ImageSocketDir, task)
	}
	pipe := os.NewFile(3, "pipe")
	defer pipe.Close()
	if err := json.NewDecoder(pipe).Decode(&attrs); err != nil {
		return attrs, fmt.Errorf("read the settings of task %s from its executor: %w", task, err)
	}
	return attrs, nil
}

// networkMarker precedes the JSON, and carries the descriptor of a network namespace. An older wrapper fails to decode
// it, instead of running the command in the agent's network.
const networkMarker = 0

func (a *procAttrs) send(conn *net.UnixConn) error {
	if a.network != nil {
		rights := unix.UnixRights(int(a.network.Fd()))
		if _, _, err := conn.WriteMsgUnix([]byte{networkMarker}, rights, nil); err != nil {
			return err
		}
	}
	return json.NewEncoder(conn).Encode(a)
}

func (a *procAttrs) receive(conn *net.UnixConn) error {
	first, control := make([]byte, 1), make([]byte, unix.CmsgSpace(4))
	_, controlLen, _, _, err := conn.ReadMsgUnix(first, control)
	if err != nil {
		return err
	}
	if first[0] == networkMarker {
		var fds []int
		if messages, _ := unix.ParseSocketControlMessage(control[:controlLen]); len(messages) == 1 {
			fds, _ = unix.ParseUnixRights(&messages[0])
		}
		if len(fds) != 1 {
			return errors.New("it did not send the task's network namespace")
		}
		a.network, first = os.NewFile(uintptr(fds[0]), "network namespace"), nil
	}
	return json.NewDecoder(io.MultiReader(bytes.NewReader(first), conn)).Decode(a)
}
