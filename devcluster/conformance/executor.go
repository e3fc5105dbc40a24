package main

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sort"
	"syscall"
	"time"
)

// sessionFile is where an executor records its session, in its sandbox. The
// scenario reads it through the agent.
const sessionFile = "session.jsonl"

// executorModeEnv is the environment variable that sets the mode where the command line cannot.
const executorModeEnv = "CONFORMANCE_EXECUTOR"

// Modes of the executor.
const (
	modeTask    = "task"    // run tasks as directed by their data; record nothing
	modeRecord  = "record"  // like modeTask, and record the environment, the session and error probes
	modeSteady  = "steady"  // survive an agent restart, and record the resubscription
	modeBrief   = "brief"   // exit as soon as the agent disconnects
	modeMute    = "mute"    // never subscribe
	modeEarly   = "early"   // exit with status 7 before subscribing
	modeInspect = "look"    // print the container's setup and exit with status 6, without subscribing
	modeInside  = "inside"  // print the container's setup, then act like modeTask
	modeTTY     = "tty"     // print whether the terminal has a name, and exit
	modeServe   = "serve"   // describe the container on port 80, and act like modeSteady
	modeCgroups = "cgroups" // print which cgroups are writable, and exit
)

// Task data values, which select the executor's behavior. Most take effect after TASK_RUNNING is acknowledged.
const (
	taskHold     = "hold"     // run until killed
	taskAway     = "away"     // send a second TASK_RUNNING while the agent is down, then hold
	taskSilent   = "silent"   // send TASK_RUNNING only after the agent has restarted
	taskForget   = "forget"   // do nothing, and forget the task
	taskFinish   = "finish"   // TASK_FINISHED
	taskExit     = "exit"     // the executor exits with status 3
	taskDie      = "die"      // the executor kills itself with SIGKILL
	taskMessage  = "message"  // send a MESSAGE to the scheduler, then hold
	taskBadCalls = "badcalls" // send invalid UPDATE and MESSAGE calls, then hold
	taskSlow     = "slow"     // hold; when killed, take five seconds between TASK_KILLING and TASK_KILLED
	taskStubborn = "stubborn" // hold, and let the executor ignore SHUTDOWN
	taskPolite   = "polite"   // hold; after SHUTDOWN, send TASK_KILLED and print whether it was acknowledged
	taskOOM      = "oom"      // TASK_FAILED, with the reason of a memory limit
)

// maxExecutorLifetime bounds the run time of an executor that is never shut down.
const maxExecutorLifetime = 2 * time.Minute

// Executor is one v1 HTTP executor.
type Executor struct {
	mode           string
	url            string
	framework      string
	id             string
	stream         *Stream
	file           *os.File
	tasks          map[string]J // launched, with no acknowledged update
	updates        []J          // sent and not acknowledged, oldest first
	afterAck       map[string]func()
	onDisconnect   []func() // run when the agent disconnects
	onReconnect    []func() // run after resubscribing
	ignoreShutdown bool     // ignores SHUTDOWN
	slowKill       bool     // delays TASK_KILLED
	killOnShutdown string   // the task to report as killed after SHUTDOWN
}

// executorMain runs in the sandbox and returns the exit status.
func executorMain(mode string) int {
	if err := writeLibprocessPID(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	switch mode {
	case modeMute:
		time.Sleep(maxExecutorLifetime)
		return 0
	case modeEarly:
		return 7
	case modeInspect:
		inspectContainer(false)
		return 6
	case modeTTY:
		printTerminal()
		return 0
	case modeCgroups:
		printCgroups()
		return 0
	case modeServe:
		if err := serveContainer(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		mode = modeSteady
	case modeInside:
		inspectContainer(true)
		// The image may have another working directory.
		if err := os.Chdir(os.Getenv("MESOS_SANDBOX")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	time.AfterFunc(maxExecutorLifetime, func() { os.Exit(9) })
	x := &Executor{
		mode:      mode,
		url:       "http://" + os.Getenv("MESOS_AGENT_ENDPOINT") + "/api/v1/executor",
		framework: os.Getenv("MESOS_FRAMEWORK_ID"),
		id:        os.Getenv("MESOS_EXECUTOR_ID"),
		tasks:     map[string]J{},
		afterAck:  map[string]func(){},
	}
	var err error
	x.file, err = os.Create(sessionFile)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if err := x.runSession(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		x.record(Record{Note: "executor failed: " + err.Error()})
		return 1
	}
	return 0
}

// record appends to the session, in one write so that a reader never sees half
// a line for long.
func (x *Executor) record(r Record) {
	if x.mode != modeRecord && x.mode != modeSteady {
		return
	}
	b, err := json.Marshal(r)
	if err == nil {
		_, err = x.file.Write(append(b, '\n'))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
	}
}

func (x *Executor) logf(format string, args ...any) {
	x.record(Record{Note: fmt.Sprintf(format, args...)})
}

func (x *Executor) runSession() error {
	if x.mode == modeRecord {
		x.recordEnvironment()
		x.probeBeforeSubscribe()
	}
	if err := x.subscribe(); err != nil {
		return err
	}
	if x.mode == modeRecord {
		if err := x.probeSecondSubscribe(); err != nil {
			return err
		}
	}
	for {
		e, err := x.stream.Take(maxExecutorLifetime, func(*Event) bool { return true })
		if err != nil {
			if x.mode != modeSteady || errors.Is(err, errTimeout) {
				return nil // exit with the agent
			}
			x.logf("the stream broke")
			for _, f := range x.onDisconnect {
				f()
			}
			if err := x.resubscribe(); err != nil {
				return err
			}
			for _, f := range x.onReconnect {
				f()
			}
			continue
		}
		if e.Type != "HEARTBEAT" {
			x.record(Record{Event: e.Raw})
		}
		if done := x.handle(e); done {
			return nil
		}
	}
}

func (x *Executor) subscribeRequest() Request {
	tasks, updates := make([]any, 0), make([]any, 0)
	names := make([]string, 0, len(x.tasks))
	for name := range x.tasks {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		tasks = append(tasks, x.tasks[name])
	}
	for _, u := range x.updates {
		updates = append(updates, J{"status": u})
	}
	body := x.body("SUBSCRIBE")
	body["subscribe"] = J{"unacknowledged_tasks": tasks, "unacknowledged_updates": updates}
	return post(x.url, body)
}

func (x *Executor) body(typ string) J {
	return J{"type": typ, "executor_id": J{"value": x.id}, "framework_id": J{"value": x.framework}}
}

func (x *Executor) subscribe() error {
	r := x.subscribeRequest()
	s, err := subscribe(r)
	if err != nil {
		return err
	}
	x.record(Record{Request: &r, Response: &s.Response})
	if s.Response.Code != 200 {
		return fmt.Errorf("SUBSCRIBE: %s: %s", s.Response.Status, s.Response.Body)
	}
	x.stream = s
	return nil
}

// resubscribe retries SUBSCRIBE until the agent is back. The number of failed attempts (connection refused, then
// perhaps 503 during recovery) varies, so only the successful one is recorded.
func (x *Executor) resubscribe() error {
	for deadline := time.Now().Add(maxExecutorLifetime); time.Now().Before(deadline); time.Sleep(
		100 * time.Millisecond) {
		r := x.subscribeRequest()
		s, err := subscribe(r)
		if err != nil || s.Response.Code != 200 {
			continue
		}
		x.record(Record{Request: &r, Response: &s.Response})
		x.stream = s
		return nil
	}
	return errTimeout
}

// handle handles one event and reports whether the executor is done.
func (x *Executor) handle(e *Event) (done bool) {
	switch e.Type {
	case "LAUNCH":
		x.launch(sub(e.Body, "launch", "task"))
	case "ACKNOWLEDGED":
		x.handleAck(str(e.Body, "acknowledged", "task_id", "value"), str(e.Body, "acknowledged", "uuid"))
	case "KILL":
		task := J{"value": str(e.Body, "kill", "task_id", "value")}
		x.update(J{"task_id": task, "state": "TASK_KILLING"})
		if x.slowKill {
			time.Sleep(5 * time.Second)
		}
		x.update(J{"task_id": task, "state": "TASK_KILLED", "message": "killed as asked"})
	case "SHUTDOWN", "ERROR":
		if x.killOnShutdown != "" {
			x.reportKilled(x.killOnShutdown)
		}
		return !x.ignoreShutdown
	}
	return false
}

func (x *Executor) launch(task J) {
	id := str(task, "task_id", "value")
	x.tasks[id] = task
	data, _ := base64.StdEncoding.DecodeString(str(task, "data"))
	if string(data) == taskBadCalls {
		x.probeInvalidCalls(id)
	}
	switch string(data) {
	case taskStubborn:
		x.ignoreShutdown = true
	case taskSlow:
		x.slowKill = true
	case taskPolite:
		x.killOnShutdown = id
	case taskForget:
		delete(x.tasks, id)
		return
	case taskSilent:
		x.onReconnect = append(x.onReconnect, func() {
			x.update(J{"task_id": J{"value": id}, "state": "TASK_RUNNING", "message": "sent when the agent was back"})
		})
		return
	}
	x.afterAck[id] = func() { x.runDirective(id, string(data)) }
	x.update(J{"task_id": J{"value": id}, "state": "TASK_RUNNING", "message": "started by the executor",
		"data": base64.StdEncoding.EncodeToString([]byte("payload")), "healthy": true,
		"labels": J{"labels": []any{J{"key": "k", "value": "v"}}}})
}

func (x *Executor) runDirective(id, data string) {
	switch data {
	case taskAway:
		x.onDisconnect = append(x.onDisconnect, func() {
			x.update(J{"task_id": J{"value": id}, "state": "TASK_RUNNING", "message": "sent while the agent was away"})
		})
	case taskFinish:
		x.update(J{"task_id": J{"value": id}, "state": "TASK_FINISHED", "message": "finished by the executor"})
	case taskOOM:
		x.update(J{
			"task_id": J{"value": id},
			"state":   "TASK_FAILED",
			"reason":  "REASON_CONTAINER_LIMITATION_MEMORY",
			"message": "seen by the executor",
		})
	case taskExit:
		os.Exit(3)
	case taskDie:
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case taskMessage:
		body := x.body("MESSAGE")
		body["message"] = J{"data": base64.StdEncoding.EncodeToString([]byte("hello scheduler"))}
		x.call(post(x.url, body))
	}
}

// update fills in the common fields of a status update and sends it.
func (x *Executor) update(status J) {
	status["uuid"] = base64.StdEncoding.EncodeToString(uuidBytes())
	status["source"] = "SOURCE_EXECUTOR"
	status["executor_id"] = J{"value": x.id}
	status["timestamp"] = float64(time.Now().UnixMicro()) / 1e6
	x.updates = append(x.updates, status)
	body := x.body("UPDATE")
	body["update"] = J{"status": status}
	r := post(x.url, body)
	// A recovering agent accepts SUBSCRIBE but responds to UPDATE with 503. Only the first 503 is recorded, because
	// their number varies.
	if resp := x.call(r); resp.Code == http.StatusServiceUnavailable {
		for resp.Code == http.StatusServiceUnavailable {
			time.Sleep(100 * time.Millisecond)
			resp, _ = do(r)
		}
		x.logf("the same call until the agent takes it")
		x.record(Record{Response: &resp})
	}
}

// uuidBytes returns a random version 4 UUID. The agent rejects other values.
func uuidBytes() []byte {
	b := make([]byte, 16)
	_, _ = rand.Read(b)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return b
}

func newUUID() string {
	b := uuidBytes()
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (x *Executor) handleAck(task, uuid string) {
	for i, u := range x.updates {
		if u["uuid"] == uuid {
			x.updates = append(x.updates[:i], x.updates[i+1:]...)
			break
		}
	}
	delete(x.tasks, task)
	if f := x.afterAck[task]; f != nil {
		delete(x.afterAck, task)
		f()
	}
}

// call performs and records one exchange.
func (x *Executor) call(r Request) Response {
	resp, err := do(r)
	if err != nil {
		x.record(Record{Request: &r})
		x.logf("no answer: the agent is away")
		return Response{}
	}
	x.record(Record{Request: &r, Response: &resp})
	return resp
}
