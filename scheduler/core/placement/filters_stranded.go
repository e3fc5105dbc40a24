package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// Stranded returns the classes of services that run, but that roles and dedications now keep off every agent, and why.
// Nothing else shows that before a task ends. Per-agent services merely get fewer instances.
func (p *Placer) Stranded() map[*Class]api.Diagnosis {
	verdicts, stranded := map[*Class]*api.Diagnosis{}, map[*Class]api.Diagnosis{}
	for _, a := range p.all {
		if a.dedications == nil && a.choosy == 0 {
			continue
		}
		for i := range a.residents {
			cl := a.residents[i].class
			if _, isDecided := verdicts[cl]; isDecided || !cl.mayBeStranded(a) {
				continue
			}
			verdict, isKnown := p.strandings[cl]
			if !isKnown {
				verdict = p.diagnoseStranding(cl)
			}
			verdicts[cl] = verdict
			if verdict != nil {
				stranded[cl] = *verdict
			}
		}
	}
	p.strandings = verdicts
	return stranded
}

// TakeEligibilityChange reports whether EligibilityChanged was set, and resets it.
func (p *Placer) TakeEligibilityChange() bool {
	if !p.EligibilityChanged {
		return false
	}
	p.EligibilityChanged, p.strandings = false, nil
	return true
}

// mayBeStranded reports whether a service could not start again on an agent where it runs.
func (cl *Class) mayBeStranded(a *agent) bool {
	return cl.isService && !cl.isPerAgent && !cl.isReserved() && a.listed && cl.setAsideRejects(a) != fits
}

// diagnoseStranding returns nil if some agent suits a class.
func (p *Placer) diagnoseStranding(cl *Class) *api.Diagnosis {
	if slices.ContainsFunc(p.all, cl.suits) {
		return nil
	}
	d := &api.Diagnosis{Consequence: "Its tasks keep running, but none could be replaced."}
	d.Cause, d.NextStep = p.findRoleObstacle(cl)
	switch {
	case d.Cause != "":
	case cl.wantsDedicated:
		d.Cause = "The job has `dedicated: true`, but no agent that suits it is dedicated to it."
		d.NextStep = "Remove that field, or ask an operator to run `perigee agent dedicate`."
		d.Command = "perigee agent dedications"
	default:
		d.Cause = "The job " + p.whyNoneSuits(cl) + "."
		d.NextStep = obstacles[byDedication].nextStep
		d.Command = "perigee agent dedications"
	}
	return d
}
