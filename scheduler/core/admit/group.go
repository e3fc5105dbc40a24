package admit

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// taskOverhead bounds the bytes that a group's record needs for a task with a lookup, besides the name and the lookup.
const taskOverhead = 20

// CheckGroup checks the members of a deploy group, each as a copy of the template. It returns the rejection of each
// member, and that of the whole group, whose locations are in the group's request.
func CheckGroup(c Cluster, jobs []*Job, template Request) (members []*Rejection, group *Rejection) {
	template.Action = StartGroup
	if template.Beside == nil {
		for _, j := range jobs {
			template.Beside = append(template.Beside, j.Root())
		}
	}
	fields := groupProblems(jobs)
	fatal := len(fields) > 0
	members = make([]*Rejection, len(jobs))
	_, cycles := DeployOrder(c, jobs)
	for i, j := range jobs {
		template.Job = j
		members[i] = cmp.Or(Check(c, template), Invalid(j.Key(), cycles[j]))
		switch {
		case members[i] == nil:
		case len(members[i].Fields) > 0:
			fields = append(fields, Prefixed(strict.Index("specs", i)+".", members[i].Fields)...)
			fatal = fatal || members[i].Fatal
		case group == nil:
			group = members[i]
		}
	}
	if len(fields) > 0 {
		group = InvalidGroup(fields)
		group.Fatal = fatal
	}
	return members, group
}

// InvalidGroup rejects a group with problems.
func InvalidGroup(fields []api.ProblemField) *Rejection {
	return &Rejection{Detail: "the group cannot be deployed", Fields: fields}
}

// groupProblems returns the problems of a group that no member has on its own.
func groupProblems(jobs []*Job) (fields []api.ProblemField) {
	specs, lookups, expanded, seen := 0, 0, 0, map[string]bool{}
	for i, j := range jobs {
		specs, expanded = specs+len(j.Root().Canonical), expanded+j.Size()
		duplicate := ""
		for _, u := range j.units {
			if n := u.Lookup.Size(); n > 0 {
				lookups += n + len(u.Task) + taskOverhead
			}
			if seen[u.Spec.Job] && duplicate == "" {
				duplicate = u.Spec.Job
			}
			seen[u.Spec.Job] = true
		}
		if duplicate != "" {
			fields = append(fields,
				problem(strict.Index("specs", i)+".job", nil, "%s is in the group twice", duplicate)...)
		}
	}
	switch {
	case specs > maxGroupSpecBytes:
		return append(problem("specs", nil, "have %d bytes as canonical JSON, and a group may have %d: "+splitGroup,
			specs, maxGroupSpecBytes), fields...)
	case specs+lookups > maxGroupBytes, expanded > MaxJobBytes:
		return append(GroupTooLarge().Fields, fields...)
	}
	return fields
}

const splitGroup = "split it, or deploy its largest specs separately"

// GroupTooLarge rejects a group whose specs are too large with their lookups.
func GroupTooLarge() *Rejection {
	return InvalidGroup(problem("specs", nil,
		"are too large with their tasks, the settings of their images and their signatures, "+
			"and a group may store %d KiB and deploy %d MiB: "+splitGroup,
		maxGroupBytes>>10, MaxJobBytes>>20))
}
