package placement

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Amounts are resources, in thousandths of a CPU, of a GPU and of a MiB, which is Mesos's
// precision.
type Amounts struct{ CPUs, Memory, Disk, GPUs int64 }

// Plus adds amounts.
func (a Amounts) Plus(b Amounts) Amounts {
	return Amounts{CPUs: a.CPUs + b.CPUs, Memory: a.Memory + b.Memory, Disk: a.Disk + b.Disk, GPUs: a.GPUs + b.GPUs}
}

func (a Amounts) String() string { return Charge{Amounts: a}.String() }

func (c Charge) each() [5]int64 { return [...]int64{c.CPUs, c.Memory, c.Disk, c.GPUs, c.Ports} }

// Times returns the sum of n such amounts.
func (a Amounts) Times(n int64) Amounts {
	return Amounts{CPUs: a.CPUs * n, Memory: a.Memory * n, Disk: a.Disk * n, GPUs: a.GPUs * n}
}

// Minus subtracts amounts.
func (a Amounts) Minus(b Amounts) Amounts {
	return Amounts{CPUs: a.CPUs - b.CPUs, Memory: a.Memory - b.Memory, Disk: a.Disk - b.Disk, GPUs: a.GPUs - b.GPUs}
}

// Min returns the smaller amount of each resource.
func (a Amounts) Min(b Amounts) Amounts { return a.Minus(a.Above(b)) }

// Max returns the larger amount of each resource.
func (a Amounts) Max(b Amounts) Amounts { return b.Plus(a.Above(b)) }

// Above returns by how much each resource exceeds that of b, or 0.
func (a Amounts) Above(b Amounts) Amounts {
	d := a.Minus(b)
	return Amounts{CPUs: max(d.CPUs, 0), Memory: max(d.Memory, 0), Disk: max(d.Disk, 0), GPUs: max(d.GPUs, 0)}
}

// NeedsOf returns the resources that a spec with defaults requests.
func NeedsOf(spec *api.Spec) Amounts { return AmountsOf(spec.Needs()) }

// AmountsOf converts resources to Mesos's precision.
func AmountsOf(r api.Resources) Amounts {
	return Amounts{
		CPUs:   int64(r.CPUs*1000 + 0.5),
		Memory: int64(r.Memory.Mebi()*1000 + 0.5),
		Disk:   int64(r.Disk.Mebi()*1000 + 0.5),
		GPUs:   int64(r.GPUs) * 1000,
	}
}

// PortRange is a range of ports, including both ends.
type PortRange struct{ First, Last uint32 }

// formatMiB formats thousandths of a MiB.
func formatMiB(n int64) string { return BytesOf(n).String() }

// formatThousandths formats thousandths without trailing zeros.
func formatThousandths(n int64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%03d", n/1000, n%1000), "0"), ".")
}
