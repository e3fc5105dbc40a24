package core

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var update = flag.Bool("update", false, "write the transcripts as they are now")

// TestTranscripts plays the scripts in testdata. Lines that start with ">" are commands, followed by core's output.
// Comments start with "#".
//
//	> lead                        start to lead, and subscribe
//	> put {"job": …} [flag…]      a job; flags: supersede, create, match=N, resume
//	> group {"job": …} {"job": …}   several jobs; flags: supersede
//	> rollback JOB [to=N] [supersede] | bounce JOB [incremental] | restart JOB/INSTANCE
//	> deploy JOB pause|resume|promote|cancel|pulse [N] [full] [reason]
//	> gate JOB DEPLOY STEP go|wait|stop reason…
//	> skip-health JOB 10m | check-health JOB
//	> offer a1 cpus=4 mem=8192 ports=31000-31009 rack=r1
//	> update ID RUNNING [healthy] [successes=N] [check=WRONG] [program=PATH] [lingers [keeps-limit]] [exit=CODE] [used=MIB] [stops] [ago=23s] [by=agent] [reason=R] [silent] [uuid=U] message…
//	> accepted ID… | refused ID…
//	> wait 5s                     step whenever core wants to
//	> leap 1h | behind 1h         the wall clock is set ahead or back
//	> run JOB [n=2] [group=g] [priority=1] [retries=1] [deploy=1] [p.NAME=VALUE]
//	> kill ID | cancel JOB RUN | scale JOB N [10m] | pause JOB [10m] | resume JOB | remove JOB
//	> settle JOB                  make everything succeed until nothing more happens
//	> serve JOB                   run all launched tasks of a job until they are ready
//	> fail over                   discard the core, and load the durable state
//	> listing | agents a1 cpus=4 mem=8192; a2 …; recovered=a3,a4; overdue=a5; quota=LIMIT,USED | gave-up a1
//	> exited a1 EXECUTOR
//	> freeze HOST,rack=r1 [for=1h] REASON…
//	> drain HOST,… [deadline=1h] [batch=2] REASON… | decommission HOST,… REASON… | activate HOST,…
//	> balancer JOB done|failed RESPONSE… the load balancer responds to the last request
//	> announced ID…               ServerSets have these tasks
//	> hold deploys,crons [for=1h] REASON… | end-hold deploys
//	> quota TEAM [production=CPUS] [other=CPUS] [weight=200]
//	> secret set NAME FIELD… [-FIELD…] [force] | secret remove NAME [force]
//	> secrets JOB                 what its live tasks get when they ask
//	> preempt-after 1m            a setting
//	> inverse a1 from=1h until=2h   Mesos asks to leave an agent; agents and offers have from and until, too
//	> pool TEAM/NAME SLOTS | pool TEAM/NAME remove
//	> backfill JOB 2026-11-01 2026-11-08 [abreast=2] [again] [plan]
//	> mark JOB RUN TASK [NAME=VALUE…]
//	> end JOB FINISHED|FAILED [values={"a":"1"}]   the oldest live task of a job runs and ends
//	> flow JOB                    the tasks of the unfinished runs of a workflow
//	> step-down
//	> back up                     keep what is durable
//	> restore ABCD                start a new incarnation from the last backup, and lead
//	> tasks | runs | pending | unconfirmed | timeline ID | deploys JOB | endpoints JOB | groups
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			w := newWorld(t)
			var out strings.Builder
			for line := range strings.Lines(string(text)) {
				switch command, ok := strings.CutPrefix(strings.TrimSpace(line), "> "); {
				case ok:
					out.WriteString("> " + command + "\n")
					w.out = &out
					w.do(command)
				case strings.HasPrefix(line, "#"), strings.TrimSpace(line) == "":
					out.WriteString(line)
				}
			}
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(out.String()), 0o644))
				return
			}
			require.Equal(t, string(text), out.String(), "run with -update, and look at the difference")
		})
	}
}

// world is everything around a core: the durable records and the clock.
type world struct {
	t                       testing.TB
	cfg                     Config
	core                    *Core
	seen                    func(Ready)         // called for each step, if set
	timed                   func(time.Duration) // called with the duration of each step, if set
	now                     int64
	wake                    int64
	records                 map[string]Record
	backup                  map[string]Record
	out                     *strings.Builder
	requests, uuids, offers uint64
	deployStates            map[deployID]record.DeployState
}

func newWorld(t testing.TB) *world {
	w := &world{
		t:            t,
		now:          time.Date(2026, 11, 21, 1, 30, 0, 0, time.UTC).UnixMilli(),
		records:      map[string]Record{},
		deployStates: map[deployID]record.DeployState{},
		out:          new(strings.Builder),
	}
	w.load()
	return w
}

func (w *world) load() {
	w.checkNeedsNoMigration()
	cfg := w.cfg
	cfg.Overhead, cfg.DefaultUser, cfg.MaxPending = placement.Amounts{CPUs: 10, Memory: 32_000}, "nobody",
		max(cfg.MaxPending, 50)
	cfg.Balancer = true
	c, err := preloaded(cfg, w.records).Load(func(yield func(string, Record) bool) {
		for key, m := range w.records {
			if !yield(key, proto.Clone(m)) {
				return
			}
		}
	}, nil)
	require.NoError(w.t, err)
	w.core = c
}

func (w *world) step(events ...Input) Ready {
	start := time.Now()
	r := w.core.Step(w.now, events)
	if w.timed != nil {
		w.timed(time.Since(start))
	}
	w.wake = r.Wake
	w.checkCounts()
	if w.seen != nil {
		w.seen(r)
	}
	for _, wr := range r.Writes {
		if wr.Record == nil {
			delete(w.records, wr.Key)
			continue
		}
		// Core must not modify records that it has returned.
		w.records[wr.Key] = proto.Clone(wr.Record)
		w.checkNeedsNoUpgrade(wr.Record, w.records[wr.Key])
	}
	for _, e := range r.Events {
		w.printEvent(e)
	}
	for _, call := range r.Calls {
		w.printCall(call)
	}
	for _, query := range r.GateQueries {
		b, err := json.Marshal(query.Question)
		require.NoError(w.t, err)
		w.printf("ASK %s %s", query.URL, b)
	}
	for _, c := range r.Upstreams {
		w.printUpstreams(c)
	}
	for _, reply := range r.Replies {
		w.printReply(reply)
	}
	return r
}

func (w *world) do(command string) {
	words := strings.Fields(command)
	args := words[1:]
	switch words[0] {
	case "lead":
		w.step(Elected{Scheduler: "s1", Incarnation: "abcd"})
		w.step(Connecting{})
		w.step(Subscribed{FrameworkID: "f1", Master: "m1:5050"})
	case "fail":
		w.load()
		w.step(Elected{Scheduler: "s2", Incarnation: "wxyz"})
		w.step(Connecting{})
		w.step(Subscribed{FrameworkID: "f1", Master: "m1:5050"})
	case "back":
		w.backup = maps.Clone(w.records)
	case "restore":
		w.restore(args[0])
	case "disconnect":
		w.step(Disconnected{Reason: "test"})
	case "connect":
		w.step(Connecting{})
		w.step(Subscribed{FrameworkID: "f1", Master: "m2:5050"})
	case "wait":
		d, err := time.ParseDuration(args[0])
		require.NoError(w.t, err)
		w.wait(d.Milliseconds())
	case "sleep": // time passes without a scheduler
		d, err := time.ParseDuration(args[0])
		require.NoError(w.t, err)
		w.now += d.Milliseconds()
	case "leap":
		w.jumpAhead(time.Duration(w.millis(args[0])) * time.Millisecond)
	case "behind": // the wall clock is set back
		d, err := time.ParseDuration(args[0])
		require.NoError(w.t, err)
		w.step(ClockBehind{By: d.Milliseconds()})
	case "put":
		w.put(strings.TrimPrefix(command, "put "))
	case "offer":
		w.step(Offers{[]placement.Offer{w.offer(args)}})
	case "offers":
		var list []placement.Offer
		for _, part := range strings.Split(strings.TrimPrefix(command, "offers "), ";") {
			list = append(list, w.offer(strings.Fields(part)))
		}
		w.step(Offers{list})
	case "agents":
		list := Agents{}
		for _, part := range strings.Split(strings.TrimPrefix(command, "agents "), ";") {
			if ids, ok := strings.CutPrefix(strings.TrimSpace(part), "recovered="); ok {
				list.Recovered = strings.Split(ids, ",")
				continue
			}
			if ids, ok := strings.CutPrefix(strings.TrimSpace(part), "overdue="); ok {
				list.Overdue = strings.Split(ids, ",")
				continue
			}
			if cpus, ok := strings.CutPrefix(strings.TrimSpace(part), "quota="); ok {
				q := placement.Quota{Role: "perigee", Resource: "cpus"}
				_, err := fmt.Sscanf(cpus, "%d,%d", &q.Limit, &q.Used)
				require.NoError(w.t, err)
				q.Limit, q.Used = 1000*q.Limit, 1000*q.Used
				list.Quotas = []placement.Quota{q}
				continue
			}
			o := w.offer(strings.Fields(part))
			list.Agents = append(list.Agents, placement.Agent{
				ID:          o.Agent,
				Host:        o.Host,
				Attributes:  o.Attributes,
				Total:       o.Free,
				Active:      true,
				Maintenance: o.Maintenance,
			})
		}
		w.step(list)
	case "listing":
		w.step(ListingAgents{})
	case "exited":
		w.step(ExecutorExited{Agent: args[0], Executor: args[1], Clean: args[len(args)-1] == "cleanly"})
	case "gave-up":
		w.step(AgentRemoved{args[0]})
	case "freeze", "drain", "decommission":
		w.request(w.parseHold(words[0], args))
	case "activate":
		hosts, areas := hostsAndAreas(args[0])
		w.request(ReleaseAgents{Hosts: hosts, Areas: areas})
	case "secret":
		w.secret(args)
	case "secrets":
		w.printSecrets(args[0])
	case "preempt-after":
		w.core.cfg.PreemptAfter = w.millis(args[0])
	case "quota":
		w.request(w.parseQuota(args))
	case "hold":
		w.request(w.parseStop(args))
	case "end-hold":
		w.request(ResumeWork{Kinds: parseWorkKinds(args[0])})
	case "balancer":
		requested, _ := w.records[record.UpstreamsKey(args[0])].(*record.Upstreams)
		w.step(UpstreamsChanged{Job: args[0], Request: requested.GetChange().GetId(),
			Done: args[1] == "done", Message: strings.Join(args[2:], " ")})
	case "listing-balancer":
		w.step(ListingUpstreams{})
	case "listed-balancer":
		w.step(w.upstreamsListed(args))
	case "announced":
		w.step(Announced{Tasks: args})
	case "inverse":
		planned, _ := w.window(args[1:])
		w.offers++
		w.step(InverseOffers{[]InverseOffer{{ID: fmt.Sprintf("o%d", w.offers), Agent: args[0], Maintenance: planned}}})
	case "step-down":
		w.request(StepDown{})
	case "rescind":
		w.step(Rescinded{args[0]})
	case "update":
		w.update(args)
	case "accepted":
		w.step(Accepted{Tasks: args})
	case "refused":
		w.step(Accepted{Tasks: args, Err: "503"})
	case "run":
		w.request(w.newRuns(args))
	case "kill":
		w.request(KillTask{Task: args[0], Reason: strings.Join(args[1:], " ")})
	case "cancel":
		w.request(CancelRun{Job: args[0], Run: args[1], SkipTeardowns: slices.Contains(args, "skip-teardowns")})
	case "scale":
		w.request(ScaleJob{Job: args[0], Instances: w.int(args[1]), Until: w.until(args[2:])})
	case "pause":
		w.request(PauseJob{Job: args[0], Reason: "asked", Until: w.until(args[1:])})
	case "group", "rollback", "bounce", "restart", "deploy", "gate", "skip-health", "check-health", "cancel-group",
		"serve", "settle", "deploys", "endpoints", "groups":
		w.doDeploy(words[0], args, command)
	case "resume":
		w.request(ResumeJob{Job: args[0]})
	case "remove":
		w.request(RemoveJob{Job: args[0]})
	case "pool", "backfill", "mark", "flow", "end":
		w.doWorkflow(words[0], args)
	case "tasks":
		w.printTasks()
	case "runs":
		w.printRuns()
	case "unconfirmed":
		w.printUnconfirmed()
	case "pending":
		w.printPending()
	case "timeline":
		for _, m := range w.records[record.TaskKey(args[0])].(*record.Task).Moments() {
			w.printf("%s %s %s %s", time.UnixMilli(m.At).UTC().Format("15:04:05.000"), record.StateName(m.State),
				m.Reason, m.Message)
		}
	default:
		w.t.Fatalf("no such command: %s", command)
	}
}

// restore starts a new incarnation from the last backup.
func (w *world) restore(incarnation string) {
	writes, events, err := BeginIncarnation(maps.All(w.backup),
		Restoration{Incarnation: incarnation, At: w.now, By: "ann", Index: 7, MadeAt: w.now - 60_000})
	require.NoError(w.t, err)
	w.records, w.deployStates = maps.Clone(w.backup), map[deployID]record.DeployState{}
	for _, wr := range writes {
		w.records[wr.Key] = wr.Record
		if wr.Record == nil {
			delete(w.records, wr.Key)
		}
	}
	for _, e := range events {
		w.printEvent(e)
	}
	w.load()
	w.step(Elected{Scheduler: "s1", Incarnation: "wxyz"})
	w.step(Connecting{})
	w.step(Subscribed{FrameworkID: "f1", Master: "m1:5050"})
}

// wait lets time pass, and steps whenever core wants to.
func (w *world) wait(ms int64) {
	end := w.now + ms
	for w.wake != 0 && w.wake <= end {
		w.now = max(w.now, w.wake)
		w.step()
	}
	w.now = end
	w.step()
}

func (w *world) int(s string) int {
	n, err := strconv.Atoi(s)
	require.NoError(w.t, err)
	return n
}

func (w *world) request(op Op) {
	w.requests++
	w.step(Request{ID: w.requests, Actor: "ann", Op: op})
}

// drain steps until the backlog is done.
func (w *world) drain() {
	for w.core.timers.pending[timerBacklog] > 0 {
		w.now = max(w.now, w.wake)
		w.step()
	}
}

func (w *world) put(text string) {
	end := strings.LastIndex(text, "}")
	op := PutJob{}
	op.Job = w.job([]byte(text[:end+1]))
	for _, flag := range strings.Fields(text[end+1:]) {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "supersede":
			op.Supersede = true
		case "create":
			op.Create = true
		case "resume":
			op.Resume = true
		case "match":
			n := uint64(w.int(value))
			op.IfMatch = &n
		}
	}
	w.request(op)
}

func (w *world) offer(args []string) placement.Offer {
	w.offers++
	o := placement.Offer{
		ID: fmt.Sprintf("o%d", w.offers), Agent: args[0], Host: "host-" + args[0], URL: "http://" + args[0] + ":5051",
	}
	o.Maintenance, args = w.window(args)
	for _, arg := range args[1:] {
		switch name, value, _ := strings.Cut(arg, "="); name {
		case "cpus":
			f, err := strconv.ParseFloat(value, 64)
			require.NoError(w.t, err)
			o.Free.CPUs = int64(f * 1000)
		case "mem":
			o.Free.Memory = int64(w.int(value)) * 1000
		case "disk":
			o.Free.Disk = int64(w.int(value)) * 1000
		case "gpus":
			o.Free.GPUs = int64(w.int(value)) * 1000
		case "ports":
			first, last, _ := strings.Cut(value, "-")
			o.Ports = append(o.Ports, placement.PortRange{First: uint32(w.int(first)), Last: uint32(w.int(last))})
		default:
			o.Attributes = append(o.Attributes, placement.Attribute{Name: name, Value: value})
		}
	}
	return o
}

func (w *world) newRuns(args []string) StartRuns {
	op := StartRuns{Job: args[0]}
	run, n := NewRun{}, 1
	for _, arg := range args[1:] {
		switch name, value, _ := strings.Cut(arg, "="); name {
		case "n":
			n = w.int(value)
		case "group":
			run.Group = value
		case "priority":
			p := w.int(value)
			run.Priority = &p
		case "retries":
			r := w.int(value)
			run.Retries = &r
		case "cpus", "memory", "disk", "gpus":
			run.Resources = cmp.Or(run.Resources, new(api.RunResources))
			require.NoError(w.t, run.Resources.Set(name, value))
		case "deploy":
			run.Deploy = uint32(w.int(value))
		default:
			if run.Parameters == nil {
				run.Parameters = map[string]string{}
			}
			run.Parameters[strings.TrimPrefix(name, "p.")] = value
		}
	}
	for range n {
		op.Runs = append(op.Runs, run)
	}
	return op
}
