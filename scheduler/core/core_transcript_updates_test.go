package core

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// This file reads the status updates of transcripts.

var mesosStates = func() map[string]MesosState {
	m := map[string]MesosState{}
	for s := MesosStaging; s <= MesosUnknown; s++ {
		m[s.String()] = s
	}
	return m
}()

func (w *world) update(args []string) {
	u := Update{Task: args[0], State: mesosStates[args[1]], Source: SourceExecutor}
	require.NotZero(w.t, u.State, args[1])
	w.uuids++
	u.UUID = []byte(fmt.Sprintf("u%d", w.uuids))
	if t := w.core.taskByID[u.Task]; t != nil {
		u.Agent = t.rec.Agent
		if t.Placement().ReusesExecutor() && t.executor != nil {
			u.ReusedExecutor = t.executor.ID
		}
	}
	var message []string
	var used *api.Consumption
	var values string
	for _, arg := range args[2:] {
		name, value, _ := strings.Cut(arg, "=")
		switch name {
		case "healthy", "unhealthy":
			healthy := name == "healthy"
			u.Healthy = &healthy
			if healthy && u.Report == nil {
				u.Report = &api.Report{Phase: api.PhaseRun, Successes: 1}
			}
		case "successes":
			u.Report = &api.Report{Phase: api.PhaseRun, Successes: w.int(value)}
		case "check":
			u.Report = &api.Report{Phase: api.PhaseRun, Check: strings.ReplaceAll(value, "_", " ")}
		case "unready":
			u.Healthy, u.Report = new(false), &api.Report{Phase: api.PhaseRun, ReadyCheck: value, ReadyFailures: 3}
		case "ready":
			u.Healthy, u.Report = new(true), &api.Report{Phase: api.PhaseRun}
		case "expires":
			u.Report = &api.Report{Phase: api.PhaseRun, Expires: strings.ReplaceAll(value, "_", " ")}
		case "reused":
			u.ReusedExecutor = value
		case "program":
			u.Report = &api.Report{Phase: api.PhaseRun, Program: value}
		case "ago":
			u.Timestamp = w.now - w.millis(value)
		case "stops":
			u.Report = &api.Report{Phase: api.PhaseStop}
		case "starting":
			u.Report = cmp.Or(u.Report, &api.Report{})
			u.Report.Coalesced = &api.Coalesced{Starting: w.millis(value)}
		case "running":
			u.Report.Coalesced.Running = new(w.millis(value))
		case "keeps-limit":
			u.Report.KeepsLimit = true
		case "lingers":
			u.Report = &api.Report{Phase: api.PhaseEnd, Lingers: true}
		case "exit":
			u.Report = &api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: w.int(value)}
		case "values":
			values = value
		case "used":
			used = &api.Consumption{CPUSeconds: 1, Memory: api.Bytes(w.int(value)) * api.MiB}
		case "by":
			u.Source = map[string]UpdateSource{"agent": SourceAgent, "master": SourceMaster}[value]
		case "reason":
			u.Reason = value
		case "silent":
			u.UUID = nil
		case "uuid":
			u.UUID = []byte(value)
		case "agent":
			u.Agent = value
		default:
			message = append(message, arg)
		}
	}
	if used != nil || values != "" {
		if u.Report == nil {
			u.Report = &api.Report{Phase: api.PhaseEnd}
		}
		u.Report.Used, u.Report.Values = used, values
	}
	u.Message = strings.Join(message, " ")
	w.step(u)
}
