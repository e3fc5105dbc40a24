package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

func (s *Server) addClusterActions() {
	s.addActions("/ui", holdWorkAction(), resumeWorkAction(), releaseQuarantineAction())
	s.addActions("/ui/schedulers", stepDownAction())
}

// heldWorkBasis has a fact for each kind of work that is held: all kinds, or the one in the query.
func heldWorkBasis(v *visit, _ url.Values) (subject, error) {
	held, err := v.HeldWork(v.ctx())
	s, only := subject{Name: "in the whole cluster"}, api.Work(v.query("work"))
	if only != "" {
		s.Name = "on " + only.Named()
	}
	for _, h := range held {
		if only == "" || h.Work == only {
			text := "held by " + h.By + factIf(h.Until != nil, " until "+factTime(h.Until))
			s.Facts = append(s.Facts, fact{strings.TrimSuffix(sentence(h.Work.Named()), "."), withRemark(text, h.Reason)})
		}
	}
	return s, err
}

// holdWorkAction holds new deploys, scheduled runs or bounces in the whole cluster.
func holdWorkAction() *action {
	var fields []field
	for _, w := range api.Works {
		fields = append(fields, field{Name: string(w), Label: "No " + w.Named(), Type: "checkbox"})
	}
	reason := reasonField()
	reason.Help, reason.Required = "Shown to everybody whose request is rejected.", true
	fields = append(fields, reason, durationField("for", "For", "Ends the hold after this time."))
	return &action{name: "hold", operation: "hold-work", label: "Hold work", danger: true,
		explain: "Holds work in the whole cluster. Deploys in progress, rollbacks, " +
			"scaling and runs that users start continue.",
		basis: heldWorkBasis, fields: staticFields(fields...),
		do: func(v *visit, in submission) (result, error) {
			duration, err := formDuration(in.Values, "for")
			if err != nil {
				return result{}, err
			}
			r := api.HoldWorkRequest{Reason: in.Get("reason"), For: api.Duration(duration)}
			for _, w := range api.Works {
				if isChecked(in.Values, string(w)) {
					r.Work = append(r.Work, w)
				}
			}
			if len(r.Work) == 0 {
				return result{}, errors.New("choose the work to hold")
			}
			_, err = v.HoldWork(v.ctx(), r, in.options())
			return result{text: "Put a hold on " + english.ListFunc(r.Work, len(r.Work), api.Work.Named) + "."}, err
		}}
}

// resumeWorkAction ends the hold in the query.
func resumeWorkAction() *action {
	return &action{name: "resume", operation: "resume-work", label: "End the hold", basis: heldWorkBasis,
		explain: "Resumes this work in the whole cluster.",
		do: func(v *visit, in submission) (result, error) {
			work := api.Work(v.query("work"))
			_, err := v.ResumeWork(v.ctx(), work, in.options())
			return result{text: "Ended the hold on " + work.Named() + "."}, err
		}}
}

// releaseQuarantineAction ends the quarantine in the query parameters kind and name.
func releaseQuarantineAction() *action {
	selected := func(v *visit) api.ReleaseRequest {
		return api.ReleaseRequest{Kind: api.QuarantineKind(v.query("kind")), Name: v.query("name")}
	}
	return &action{name: "release", operation: "release-quarantine", label: "Release",
		explain: "Ends the quarantine. If its cause persists, the scheduler begins a new one.",
		basis: func(v *visit, _ url.Values) (subject, error) {
			all, err := v.Quarantines(v.ctx())
			if err != nil {
				return subject{}, err
			}
			r := selected(v)
			i := slices.IndexFunc(all, func(q api.Quarantine) bool { return q.Kind == r.Kind && q.Name == r.Name })
			if i < 0 {
				return subject{}, notFound(r.Name + " is not quarantined.")
			}
			return subject{Name: string(r.Kind) + " " + r.Name,
				Facts: []fact{{"Since", factTime(&all[i].Since)}, {"Reason", all[i].Reason}}}, nil
		},
		do: func(v *visit, in submission) (result, error) {
			_, err := v.ReleaseQuarantine(v.ctx(), selected(v), in.options())
			return result{text: "Released " + selected(v).Name + "."}, err
		}}
}

// stepDownAction takes no idempotency key. Its basis keeps a repetition from deposing the next leader.
func stepDownAction() *action {
	return &action{name: "step-down", operation: "step-down", label: "Hand over leadership", danger: true,
		explain: "A standby leads within a second. Tasks keep running, and the leader stays as a standby.",
		warn:    warnWithoutStandby,
		basis: func(v *visit, _ url.Values) (subject, error) {
			s, err := v.Scheduler(v.ctx())
			if err != nil {
				return subject{}, err
			}
			return subject{Facts: []fact{{"Leader", cmp.Or(s.Leader, "none")}, {"Epoch", fmt.Sprint(s.Epoch)}}}, nil
		},
		do: func(v *visit, _ submission) (result, error) {
			_, err := v.StepDown(v.ctx())
			return result{text: "Handed over the leadership."}, err
		}}
}

func warnWithoutStandby(v *visit) []string {
	all, err := v.Schedulers(v.ctx())
	isStandby := func(s api.Scheduler) bool { return s.Role == api.RoleStandby && s.Unreachable == "" }
	if err != nil || slices.ContainsFunc(all, isStandby) {
		return nil
	}
	return []string{"No standby responds, so nobody leads until this scheduler is elected again."}
}
