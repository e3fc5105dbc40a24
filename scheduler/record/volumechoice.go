package record

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// AwaitsChoice reports whether only a user can say which data the volume's instance is to use.
func (v *Volume) AwaitsChoice() bool { return len(v.Copies)+len(v.Rivals) > 0 }

// CopyHosts returns the host names of the volume's copies.
func (v *Volume) CopyHosts() (hosts []string) {
	for _, c := range v.Copies {
		hosts = append(hosts, c.Host)
	}
	return hosts
}

// HasNoOriginal reports whether the volume was found without a record, and nothing says which machine has the original.
func (v *Volume) HasNoOriginal() bool {
	isUnused := v.Task == "" || len(v.Copies) > 0 // then only a user's command can have had it
	return v.Adopted && v.ChosenIn == "" && isUnused
}

// describeChoice is the Trouble of a volume that awaits a choice.
func (v *Volume) describeChoice() string {
	if len(v.Copies) == 0 {
		return "may be outdated: since the restored backup, its instance may have used volume " +
			strings.Join(v.Rivals, " or ") + " instead; compare them with `perigee volume exec`, and choose with " +
			"`perigee volume reattach " + v.Id + "` or `perigee volume reattach " + v.Rivals[0] + "`"
	}
	others := strings.Join(v.CopyHosts(), " and ")
	if v.HasNoOriginal() {
		return "is on " + v.Host + ", and also on " + others + ", so one is a clone and may be outdated; choose with " +
			"`perigee volume reattach " + v.Id + " --host HOST`"
	}
	return "is missing on " + v.Host + ", and " + others + " has it at another address, which may be an outdated " +
		"clone; wait for the original, or make sure that it is off and run `perigee volume reattach " + v.Id +
		" --host " + v.Copies[0].Host + "`"
}

// API converts an opening.
func (o *VolumeOpening) API() api.VolumeOpening {
	return api.VolumeOpening{Digest: o.GetDigest(), Deploy: o.GetDeploy()}
}

// Known returns the openings that a task may follow. o may be nil.
func (o *VolumeOpenings) Known() api.KnownOpenings {
	known := api.KnownOpenings{Started: o.GetStarted()}
	for _, each := range o.GetLaunched() {
		known.Launched = append(known.Launched, each.API())
	}
	return known
}
