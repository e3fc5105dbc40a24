package core

import "github.com/perigee-sched/perigee/scheduler/core/admit"

// Cost estimates the work and the bytes of a request, in units of starting one run without parameters. The caller
// of core uses it to keep expensive requests from crowding out cheap ones.
func (r *Request) Cost() int { return r.Op.cost() }

const (
	bytesPerRun = 256
	// unknownCost is the cost of operations whose work depends on the state, such as the number of runs.
	unknownCost = 500
)

func admissionCost(jobs ...*admit.Job) int {
	units, bytes := 1, 0
	for _, job := range jobs {
		spec := job.Spec()
		bytes += job.Size()
		units += 4 * (1 + len(spec.Tasks)) // a job and a deploy for each, and parsing their specs
		if spec.Instances != nil || spec.Autoscale != nil {
			units += spec.InitialInstances()
		} else if spec.PerAgent {
			units += unknownCost
		}
	}
	return units + bytes/bytesPerRun
}

func textBytes(m map[string]string) (n int) {
	for k, v := range m {
		n += len(k) + len(v)
	}
	return n
}
