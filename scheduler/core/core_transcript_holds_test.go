package core

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// parseHold parses the arguments of freeze, drain and decommission: HOST,rack=r1 [for=10m] [deadline=1h] [batch=2]
// REASON…
func (w *world) parseHold(command string, args []string) HoldAgents {
	op := HoldAgents{Drain: command == "drain", Decommission: command == "decommission"}
	op.Hosts, op.Areas = hostsAndAreas(args[0])
	for _, arg := range args[1:] {
		name, value, isOption := strings.Cut(arg, "=")
		switch {
		case !isOption:
			op.Reason = strings.TrimSpace(op.Reason + " " + arg)
		case name == "for":
			op.Until = w.now + w.millis(value)
		case name == "deadline":
			op.DrainTimeout = w.millis(value)
		case name == "batch":
			n, err := strconv.Atoi(value)
			require.NoError(w.t, err)
			op.Batch = n
		default:
			w.t.Fatalf("no such option: %s", arg)
		}
	}
	return op
}

func hostsAndAreas(list string) (hosts, areas []string) {
	for _, name := range strings.Split(list, ",") {
		if strings.Contains(name, "=") {
			areas = append(areas, name)
		} else {
			hosts = append(hosts, name)
		}
	}
	return hosts, areas
}

func (w *world) millis(text string) int64 {
	d, err := time.ParseDuration(text)
	require.NoError(w.t, err)
	return d.Milliseconds()
}

// window reads a planned maintenance, from=30m until=2h from now.
func (w *world) window(args []string) (p placement.Window, rest []string) {
	for _, arg := range args {
		if from, ok := strings.CutPrefix(arg, "from="); ok {
			p.From = w.now + w.millis(from)
		} else if until, ok := strings.CutPrefix(arg, "until="); ok {
			p.Until = w.now + w.millis(until)
		} else {
			rest = append(rest, arg)
		}
	}
	return p, rest
}

// parseStop parses a cluster-wide hold: deploys,crons [for=1h] REASON…
func (w *world) parseStop(args []string) StopWork {
	op := StopWork{Kinds: parseWorkKinds(args[0])}
	for _, arg := range args[1:] {
		if last, ok := strings.CutPrefix(arg, "for="); ok {
			op.Until = w.now + w.millis(last)
		} else {
			op.Reason = strings.TrimSpace(op.Reason + " " + arg)
		}
	}
	return op
}

func parseWorkKinds(list string) (all []api.Work) {
	for _, name := range strings.Split(list, ",") {
		all = append(all, api.Work(name))
	}
	return all
}

// parseQuota reads a quota: TEAM [production=CPUS] [other=CPUS] [weight=200], or TEAM alone to remove it.
func (w *world) parseQuota(args []string) Op {
	if len(args) == 1 {
		return RemoveQuota{Team: args[0]}
	}
	op := SetQuota{Team: args[0]}
	for _, arg := range args[1:] {
		name, value, _ := strings.Cut(arg, "=")
		n, cpus := w.int(value), int64(1000*w.int(value))
		switch name {
		case "production":
			op.Production = &record.Allowance{Cpus: &cpus}
		case "other":
			op.Other = &record.Allowance{Cpus: &cpus}
		case "weight":
			op.Weight = uint32(n)
		}
	}
	return op
}

// upstreamsListed parses a load balancer's list: SERVICE=ADDRESS[@GROUP][/TASK],… for each service.
func (w *world) upstreamsListed(args []string) Input {
	list := UpstreamsListed{}
	for _, arg := range args {
		service, all, _ := strings.Cut(arg, "=")
		for _, u := range strings.Split(all, ",") {
			u, task, _ := strings.Cut(u, "/")
			address, group, _ := strings.Cut(u, "@")
			list[service] = append(list[service], ListedUpstream{address, cmp.Or(group, DefaultUpstreamGroup), task})
		}
	}
	return list
}

func (w *world) printUpstreams(c ChangeUpstreams) {
	text := ""
	list := func(sign string, all []*record.Upstream) {
		for _, u := range all {
			text += " " + sign + u.Address
			if u.Group != "" {
				text += "@" + u.Group
			}
		}
	}
	list("+", c.Add)
	list("-", c.Remove)
	list("=", c.Keep)
	if c.Delete {
		text += " and deletes the service"
	}
	for _, setting := range [][2]string{
		{"paths", strings.Join(c.Service.Paths, ",")}, {"template", c.Service.Template},
		{"owners", strings.Join(c.Service.Owners, ",")},
	} {
		if setting[1] != "" {
			text += " " + setting[0] + "=" + setting[1]
		}
	}
	w.printf("BALANCE %s %s %s%s", c.Request, c.Service.Service, c.Service.Path, text)
}
