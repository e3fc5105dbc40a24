package placement

import "fmt"

// Mesos offers a role no more than its quota. Tasks beyond that are not waiting for capacity on agents, so explanations
// name the quota instead.

// Quota is Mesos's limit of one resource for a role: cpus, mem, disk or gpus, in the
// units of Amounts.
type Quota struct {
	Role, Resource string
	Limit, Used    int64
	IsFurther      bool // Role is not the scheduler's own
}

// amountIn returns the amount of the quota's resource.
func (q *Quota) amountIn(a Amounts) int64 {
	switch q.Resource {
	case "cpus":
		return a.CPUs
	case "mem":
		return a.Memory
	case "gpus":
		return a.GPUs
	}
	return a.Disk
}

// binds reports whether a quota is for the role of a class.
func (q *Quota) binds(cl *Class) bool {
	if q.IsFurther {
		return q.Role == cl.role
	}
	return cl.role == ""
}

// exceededQuota returns a quota that the need of a class would exceed, nil if there is none.
func (p *Placer) exceededQuota(cl *Class) *Quota { return p.quotaExceededBy(cl, cl.need) }

func (p *Placer) quotaExceededBy(cl *Class, need Amounts) *Quota {
	for i := range p.Quotas {
		if q := &p.Quotas[i]; q.binds(cl) && q.amountIn(need) > 0 && q.Used+q.amountIn(need) > q.Limit {
			return q
		}
	}
	return nil
}

// describe describes a quota that blocks a task.
func (q *Quota) describe(need Amounts) string {
	format := formatMiB
	if q.Resource == "cpus" || q.Resource == "gpus" {
		format = formatThousandths
	}
	return fmt.Sprintf("Mesos's quota for the role %s would be exceeded: %s of %s %s are used, and this needs %s",
		q.Role, format(q.Used), format(q.Limit),
		map[string]string{"cpus": "CPUs", "mem": "of memory", "disk": "of disk", "gpus": "GPUs"}[q.Resource],
		format(q.amountIn(need)))
}
