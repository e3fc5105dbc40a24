package core

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
)

// If the tasks of a paused service have expired before the upgrade, only the reason of its failed deploy still says
// which version has opened a volume. These are the texts of a514cb21.
var releasedMix = regexp.MustCompile(`instances? (\d+)(?: to (\d+))? runs? deploy (\d+)`)

const releasedFailure = "instance %d failed"

// replayFailedDeploys commits the instances that have volumes, but neither tasks nor a record.
func (sv *services) replayFailedDeploys(j *job) {
	set := sv.storage.byJob[j.rec.Key]
	if set == nil {
		return
	}
	for _, v := range set.all {
		number := v.rec.Instance
		if s := j.slot(number); !v.rec.IsAttached() || s.record() != nil || len(s.live)+len(s.ended) > 0 {
			continue
		}
		for _, d := range j.deploys {
			if opener := j.deploy(d.leftInstanceOn(number)); opener != nil && opener.isStateful() {
				sv.applyToInstance(j, number, instance.OpenedVolumes{Version: opener.class.version()}, j.settled())
			}
		}
	}
}

// leftInstanceOn returns the number of the deploy that a failed one has left an instance on, or 0 if it does not say.
func (d *deploy) leftInstanceOn(number uint32) uint32 {
	if d.rec.State != deployFailed || d.rec.AwaitsBefore() {
		return 0
	}
	parse := func(digits string) uint32 {
		n, _ := strconv.ParseUint(digits, 10, 32) // 0 if there are none
		return uint32(n)
	}
	for _, match := range releasedMix.FindAllStringSubmatch(d.rec.Reason, -1) {
		if first := parse(match[1]); first <= number && number <= max(first, parse(match[2])) {
			return parse(match[3])
		}
	}
	if strings.Contains(d.rec.Reason, fmt.Sprintf(releasedFailure, number)) {
		return d.rec.Number
	}
	return 0
}
