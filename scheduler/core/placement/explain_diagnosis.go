package placement

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/nearest"
)

// A cause has no figure that changes while the tasks wait, so a failed deploy and its pending tasks have the same one.

// StaysPending is the consequence of any reason why tasks are not placed.
const StaysPending = "Tasks stay pending."

// obstacle is the wording for the agents that one filter rejects.
type obstacle struct {
	predicate string // follows "all agents" or "some"
	nextStep  string
}

const (
	askOperator = "Ask an operator to make more agents available."
	makeRoom    = "Request less in `resources`, stop other tasks, or add agents."
)

var obstacles = [numFilters]obstacle{
	byHeld:        {"are frozen or drained", askOperator},
	byDeactivated: {"are deactivated", askOperator},
	byGPUs:        {"have GPUs, and are closed to this task", "Ask an operator to check the setting `mesos.gpus`."},
	byMaintenance: {"are in maintenance", askOperator},
	byRegion:      {"are in another region", askOperator},
	byImages:      {"cannot run this kind of container", "Ask an operator to check the agents' containerizers."},
	byConstraint:  {"do not meet the job's constraints", "Correct the constraints, or add agents that meet them."},
	byRole: {"lack resources in the job's Mesos role",
		"Check the job's `mesos_role`, or ask an operator to add agents for that role."},
	byDedication: {"are not open to this job by their dedications",
		"Check the job's `dedicated`, or ask an operator to admit it with `perigee agent dedicate`."},
	byLimit:     {"have reached the job's placement limit", "Raise the limit, run fewer instances, or add agents."},
	byFixedPort: {"cannot provide a fixed port of the job", "Choose another port, or free that one."},
	byShare:     {"would break the job's minimum shares", "Lower the shares, or add agents that count for them."},
	byNear:      {"lack a job that this one must be near", "Start that job, or remove the rule."},
	byApart:     {"have a job that this one must be apart from", "Add agents, or remove the rule."},
	byVolume:    {"cannot hold the job's volumes", "Ask for smaller volumes, or add agents with room for them."},
	byChoice:    {"would spread the job's volumes unevenly", "Make room on the agents that have fewer of them."},
	byClaim:     {"keep their capacity for other tasks", "Wait for those tasks, or add agents."},
	byCPUs:      {"have too few free CPUs", makeRoom},
	byMemory:    {"have too little free memory", makeRoom},
	byDisk:      {"have too little free disk space", makeRoom},
	byFreeGPUs:  {"have too few free GPUs", makeRoom},
	byPorts:     {"have too few free ports", "Stop other tasks, or add agents."},
	byActive:    {"have no contact with the Mesos master", "Ask an operator to check the agents."},
}

// diagnoseRefusals returns why no agent takes the tasks of a class. counts has the agents that each filter rejects.
func (p *Placer) diagnoseRefusals(cl *Class, counts *[numFilters]int) api.Diagnosis {
	d := api.Diagnosis{Consequence: StaysPending, Command: "perigee explain " + cl.Job}
	var causes, nextSteps []string
	for _, find := range []func(*Class) (cause, nextStep string){
		p.findRoleObstacle, p.findUnmetRules, p.findOversize,
	} {
		if cause, nextStep := find(cl); cause != "" {
			causes, nextSteps = append(causes, cause), append(nextSteps, nextStep)
		}
	}
	if len(causes) > 0 {
		d.Cause, d.NextStep = strings.Join(causes, " "), nextSteps[0]
		return d
	}
	var rejecting []filter
	var predicates []string
	for f := fits + 1; f < numFilters; f++ {
		if counts[f] > 0 {
			rejecting, predicates = append(rejecting, f), append(predicates, "some "+obstacles[f].predicate)
		}
	}
	last := obstacles[rejecting[len(rejecting)-1]] // these agents have passed the most filters
	d.Cause, d.NextStep = "All agents "+last.predicate+".", last.nextStep
	if len(rejecting) > 1 {
		d.Cause = "No agent can take the task: " + joinWithAnd(predicates, ", and ") + "."
	}
	return d
}

// findRoleObstacle returns the cause if a class may not use its role at all.
func (p *Placer) findRoleObstacle(cl *Class) (cause, nextStep string) {
	if obstacle := cl.roleObstacle(p); cl.role != "" && obstacle != "" {
		return "The job's Mesos role `" + cl.role + "` " + obstacle + ".", "Ask an operator to allow the role."
	}
	return "", ""
}

// findUnmetRules returns the cause if the attributes of the agents alone rule all of them out.
func (p *Placer) findUnmetRules(cl *Class) (cause, nextStep string) {
	if unknown := p.missingAttributes(cl); len(unknown) > 0 {
		known, sentences := p.attributeNames(), []string{}
		for _, name := range unknown[:min(len(unknown), maxNamedRules)] {
			sentences = append(sentences, "No agent has the attribute `"+name+"`.")
			if similar := nearest.Name(name, known); similar != "" {
				sentences = append(sentences, "Did you mean `"+similar+"`?")
			}
		}
		return strings.Join(sentences, " "), "Correct the attribute in the job file, and deploy again."
	}
	if slices.ContainsFunc(p.all, cl.meets) {
		return "", ""
	}
	var rules []string
	for _, con := range cl.constraints.all {
		rules = append(rules, "`"+con.String()+"`")
	}
	for _, attribute := range cl.spread {
		rules = append(rules, "`has "+attribute+"`")
	}
	switch nextStep = obstacles[byConstraint].nextStep; {
	case len(rules) == 0 || len(rules) > maxNamedRules || len(strings.Join(rules, "")) > maxRuleBytes:
		return "No agent meets all of the job's constraints.", nextStep
	case len(rules) == 1:
		return "No agent meets the constraint " + rules[0] + ".", nextStep
	}
	return "No agent meets the constraints " + joinWithAnd(rules, " and ") + " together.", nextStep
}

// Limits of a cause: the attributes or constraints that it names, and the bytes of those constraints.
const (
	maxNamedRules = 3
	maxRuleBytes  = 200
)

// missingAttributes returns the attributes that a class requires, and that no agent has.
func (p *Placer) missingAttributes(cl *Class) []string {
	required := slices.Concat(cl.spread, cl.selecting)
	for _, l := range cl.limits {
		required = append(required, l.attribute)
	}
	slices.Sort(required)
	return slices.DeleteFunc(slices.Compact(required), p.hasAttribute)
}

func (p *Placer) hasAttribute(name string) bool {
	return slices.ContainsFunc(p.all, func(a *agent) bool { return a.has(name) })
}

// attributeNames returns the attributes that agents have, in order.
func (p *Placer) attributeNames() []string {
	known := map[string]bool{"host": true}
	for _, a := range p.all {
		for _, attribute := range a.attributes {
			known[attribute.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(known))
}

// findOversize returns the cause if a task needs more of a resource than any agent has, even when idle.
func (p *Placer) findOversize(cl *Class) (cause, nextStep string) {
	var largest Amounts
	for _, a := range p.all {
		if a = a.in(cl.role); cl.setAsideRejects(a) != fits {
			continue
		}
		if a.total == (Amounts{}) { // its size is not known
			return "", ""
		}
		largest = largest.Max(a.total)
	}
	if largest == (Amounts{}) { // all agents are set aside
		return "", ""
	}
	if cl.need.GPUs > 0 && p.withGPUs == 0 { // without the setting, the totals of agents lack their GPUs
		return "No agent offers GPUs to Perigee.",
			"Ask an operator to set `mesos.gpus: true`, or to add agents with GPUs."
	}
	var wanted, available []string
	for _, r := range []struct {
		need, request, largest int64
		format                 func(int64) string
	}{
		{cl.need.CPUs, cl.requests.CPUs, largest.CPUs, cpuCount},
		{cl.need.Memory, cl.requests.Memory, largest.Memory, memoryAmount},
		{cl.need.Disk, cl.requests.Disk, largest.Disk, diskAmount},
		{cl.need.GPUs, cl.requests.GPUs, largest.GPUs, gpuCount},
	} {
		if r.need > r.largest {
			wanted, available = append(wanted, r.format(r.request)), append(available, r.format(r.largest))
		}
	}
	if len(wanted) == 0 {
		return "", ""
	}
	return "No agent is large enough for a task with " + joinWithAnd(wanted, " and ") + ".",
		"Request less in `resources`, or add a larger agent: the largest has " + joinWithAnd(available, " and ") +
			" for a task and its executor."
}

func memoryAmount(mib int64) string { return formatMiB(mib) + " of memory" }
func diskAmount(mib int64) string   { return formatMiB(mib) + " of disk space" }

func cpuCount(thousandths int64) string {
	if thousandths == 1000 {
		return "1 CPU"
	}
	return formatThousandths(thousandths) + " CPUs"
}

// joinWithAnd joins phrases with commas, and the last one with and.
func joinWithAnd(phrases []string, and string) string {
	last := len(phrases) - 1
	if last == 0 {
		return phrases[0]
	}
	return strings.Join(phrases[:last], ", ") + and + phrases[last]
}

func (q *Quota) diagnose(job string) api.Diagnosis {
	return api.Diagnosis{Cause: "Mesos's quota for the role `" + q.Role + "` has no room for the task.",
		Consequence: StaysPending, NextStep: "Stop other tasks, or ask an operator to raise the quota in Mesos.",
		Command: "perigee explain " + job}
}

// DiagnoseBudget returns the diagnosis for a class that has an OverBudgetReason.
func (cl *Class) DiagnoseBudget() api.Diagnosis {
	return api.Diagnosis{Cause: "The quota of " + cl.Budget.Of + " has no room for the task.",
		Consequence: StaysPending,
		NextStep:    "Wait for other runs to end, or ask an operator to raise the quota.",
		Command:     "perigee quota show " + api.JobKey(cl.Job).Team()}
}
