package devcluster

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	agentapi "github.com/mesos/mesos-go/api/v1/lib/agent"
	"github.com/mesos/mesos-go/api/v1/lib/executor"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
	"github.com/perigee-sched/perigee/devcluster/wire"
)

// serve handles the agent's HTTP requests.
func (a *agentProcess) serve(w http.ResponseWriter, r *http.Request) {
	switch route(r.URL.Path, "/slave(1)", "/api/v1/executor", "/api/v1", "/health", "/version",
		"/state", "/containers") {
	case "/api/v1/executor":
		a.serveExecutor(w, r)
	case "/api/v1":
		a.serveOperator(w, r)
	case "/health":
	case "/version":
		writeJSON(w, version())
	case "/state":
		writeJSON(w, a.state())
	case "/containers":
		containers, err := a.legacyContainers()
		if err != nil {
			writeText(w, http.StatusInternalServerError, err.Error())
			return
		}
		writeJSON(w, containers)
	default:
		if strings.HasPrefix(r.URL.Path, "/files/") {
			a.serveFiles(w, r)
			return
		}
		notFound(w)
	}
}

func (a *agentProcess) serveExecutor(w http.ResponseWriter, r *http.Request) {
	call := &executor.Call{}
	if rej := readCall(w, r, call, convertErrPrefix); rej != nil {
		writeText(w, rej.code, rej.text)
		return
	}
	if err := model.ValidateExecutor(call); err != nil {
		writeText(w, 400, "Failed to validate Executor::Call: "+err.Error())
		return
	}
	if call.Type != executor.Call_SUBSCRIBE {
		var resp model.Response
		a.c.do(func(now time.Time) { resp = a.c.model.ExecutorCall(now, a.name, call) })
		writeText(w, resp.Code, resp.Text)
		return
	}
	format := negotiateFormat(r)
	if format == "" {
		writeText(w, notAcceptable.code, notAcceptable.text)
		return
	}
	a.awaitStarted(r, call)
	resp, s := a.c.subscribe(func(now time.Time) model.Response {
		if r.Context().Err() != nil {
			// The executor has timed out. Mesos would still accept this call, but sends tasks only a
			// little later, when the executor's next SUBSCRIBE has replaced it.
			return model.Response{Code: http.StatusServiceUnavailable}
		}
		return a.c.model.ExecutorSubscribe(now, a.name, call)
	})
	if s == nil {
		writeText(w, resp.Code, resp.Text)
		return
	}
	a.c.stream(w, r, resp, s, format)
}

// awaitStarted waits until the agent knows the process that subscribes. An executor may subscribe before
// the agent learns that its container has started.
func (a *agentProcess) awaitStarted(r *http.Request, call *executor.Call) {
	a.c.mu.Lock()
	var started chan struct{}
	for _, e := range a.c.model.Executors(a.name) {
		if e.Framework == call.FrameworkID.Value && e.Info.ExecutorID.Value == call.ExecutorID.Value {
			if x := a.containers[e.Container]; x != nil {
				started = x.started
			}
		}
	}
	a.c.mu.Unlock()
	if started != nil {
		select {
		case <-started:
		case <-r.Context().Done():
		}
	}
}

func (a *agentProcess) serveOperator(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Content-Type") == typeRecordIO {
		a.attachInput(w, r)
		return
	}
	call := &agentapi.Call{}
	if rej := readCall(w, r, call, ""); rej != nil {
		writeText(w, rej.code, rej.text)
		return
	}
	if rej := validateAgentCall(call); rej != nil {
		writeText(w, rej.code, rej.text)
		return
	}
	if call.Type == agentapi.Call_LAUNCH_NESTED_CONTAINER_SESSION {
		a.serveSession(w, r, call.LaunchNestedContainerSession)
		return
	}
	format := negotiateFormat(r)
	if format == "" {
		writeText(w, notAcceptable.code, notAcceptable.text)
		return
	}
	if response := a.handleContainerCall(r.Context(), call); response != nil {
		writeText(w, response.code, response.text)
		return
	}
	response, err := a.query(r.Context(), call)
	if err != nil {
		writeText(w, err.code, err.text)
		return
	}
	writeMessage(w, format, response, func() any { return wire.Encode(response) })
}

func validateAgentCall(call *agentapi.Call) *rejection {
	const prefix = "Failed to validate agent::Call: Expecting '"
	switch {
	case call.Type == agentapi.Call_UNKNOWN:
		return &rejection{400, prefix + "type' to be present"}
	case call.Type == agentapi.Call_LIST_FILES && call.ListFiles == nil:
		return &rejection{400, prefix + "list_files' to be present"}
	case call.Type == agentapi.Call_READ_FILE && call.ReadFile == nil:
		return &rejection{400, prefix + "read_file' to be present"}
	}
	return validateNested(call)
}

// query handles the read-only calls of the agent's operator API.
func (a *agentProcess) query(ctx context.Context, call *agentapi.Call) (*agentapi.Response, *rejection) {
	switch call.Type {
	case agentapi.Call_GET_HEALTH:
		return &agentapi.Response{Type: agentapi.Response_GET_HEALTH,
			GetHealth: &agentapi.Response_GetHealth{Healthy: true}}, nil
	case agentapi.Call_GET_VERSION:
		return &agentapi.Response{Type: agentapi.Response_GET_VERSION,
			GetVersion: &agentapi.Response_GetVersion{VersionInfo: versionInfo()}}, nil
	case agentapi.Call_GET_FLAGS:
		return &agentapi.Response{
			Type: agentapi.Response_GET_FLAGS, GetFlags: &agentapi.Response_GetFlags{Flags: a.flags()},
		}, nil
	case agentapi.Call_WAIT_NESTED_CONTAINER:
		return a.waitNested(ctx, call.WaitNestedContainer.ContainerID)
	case agentapi.Call_GET_LOGGING_LEVEL:
		return &agentapi.Response{Type: agentapi.Response_GET_LOGGING_LEVEL,
			GetLoggingLevel: &agentapi.Response_GetLoggingLevel{}}, nil
	case agentapi.Call_GET_CONTAINERS:
		containers, err := a.getContainers()
		if err != nil {
			return nil, &rejection{http.StatusInternalServerError, err.Error()}
		}
		return &agentapi.Response{Type: agentapi.Response_GET_CONTAINERS, GetContainers: containers}, nil
	case agentapi.Call_LIST_FILES:
		list, err := a.files.Browse(call.ListFiles.Path)
		if err != nil {
			return nil, fileRejection(err)
		}
		return &agentapi.Response{Type: agentapi.Response_LIST_FILES,
			ListFiles: &agentapi.Response_ListFiles{FileInfos: list}}, nil
	case agentapi.Call_READ_FILE:
		data, size, err := a.files.Read(call.ReadFile.Path, call.ReadFile.Offset, call.ReadFile.Length)
		if err != nil {
			return nil, fileRejection(err)
		}
		return &agentapi.Response{Type: agentapi.Response_READ_FILE,
			ReadFile: &agentapi.Response_ReadFile{Size_: size, Data: append([]byte{}, data...)}}, nil
	}
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	resp := a.c.model.QueryAgent(a.name, call.Type)
	if resp.Agent == nil {
		return nil, &rejection{resp.Code, resp.Text}
	}
	return resp.Agent, nil
}

func fileRejection(err error) *rejection {
	if e, ok := errors.AsType[*sandbox.Error](err); ok {
		return &rejection{e.Status, e.Message}
	}
	return &rejection{http.StatusInternalServerError, err.Error()}
}
