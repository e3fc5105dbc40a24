package admit

import "github.com/perigee-sched/perigee/api"

// A deploy or a deploy group is one record, which has to fit into a journal entry of 500 KiB together with its notes
// (at most 46 KiB), its variables (api.MaxVariables) and a reason.
const (
	// maxUnitBytes limits a unit's spec, image settings and signatures together.
	maxUnitBytes = 420 << 10
	// MaxJobBytes limits the same for all units of a workflow, which one step writes.
	MaxJobBytes = 8 << 20
	// maxGroupSpecBytes limits the specs of a group, and maxGroupBytes those with their image settings and signatures.
	maxGroupSpecBytes, maxGroupBytes = 320 << 10, 420 << 10
)

func (u *Unit) size() int { return len(u.Canonical) + u.Lookup.Size() }

// Size returns the bytes that a deploy of the job stores.
func (j *Job) Size() (n int) {
	for _, u := range j.units {
		n += u.size()
	}
	return n
}

func fitsJournal(c *checker, u *Unit) []api.ProblemField {
	if n := u.size(); n > maxUnitBytes {
		location := "artifacts"
		if images := u.Spec.InImages(); len(images) > 0 {
			location = images[0].Path
		}
		return problem(location, nil,
			"the spec, the settings of its images and its signatures have %d KiB together, and %d KiB are allowed: "+
				"use fewer images, or images with a smaller ENV", n>>10, maxUnitBytes>>10)
	}
	if u == c.Job.Root() && c.Job.Size() > MaxJobBytes {
		return TooLarge(c.Job.Key()).Fields
	}
	return nil
}

// TooLarge rejects a workflow that exceeds MaxJobBytes.
func TooLarge(job string) *Rejection {
	return Invalid(job,
		problem("tasks", nil,
			"their specs, the settings of their images and their signatures have more than %d MiB together: "+
				"use images with a smaller ENV, or move what the tasks share into a batch job and name it in run",
			MaxJobBytes>>20))
}
