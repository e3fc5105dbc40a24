package ui

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// addVolumeActions registers the actions on the volume in the query.
func (s *Server) addVolumeActions() {
	s.addActions("/ui/volumes",
		volumeAction("abandon", "Abandon", "Abandoned", (*client.Client).AbandonVolume,
			"Stops the instance, and starts it with empty volumes, if possible on another agent. "+
				"The old data is kept, and you can reattach it."),
		reattachAction(),
		volumeAction("accept", "Accept", "Accepted", (*client.Client).AcceptVolume,
			"Starts the job's spec on data that a deploy has opened which the scheduler does not know of."),
		chooseMachineAction(),
		volumeAction("remove", "Remove", "Started to remove", (*client.Client).RemoveVolume,
			"Destroys the volume with all its data. This cannot be undone."),
		volumeAction("forget", "Forget", "Forgot", (*client.Client).ForgetVolume,
			"Drops the volume from the list without erasing it, since its machine is gone for good."))
}

func volumeBasis(v *visit, _ url.Values) (subject, error) {
	volume, err := v.Volume(v.ctx(), v.query("volume"))
	if err != nil {
		return subject{}, err
	}
	return subject{Name: volume.Describe(), confirmation: volume.Job, object: volume, Facts: []fact{
		{"ID", volume.ID},
		{"State", withRemark(string(volume.State), volume.Orphaned)},
		{"Used by", factIf(volume.Task != "", "a task")},
		{"Copies on", strings.Join(volume.Copies, ", ")},
		{"Rival volumes", strings.Join(volume.Rivals, ", ")},
		{"Opened by", factIf(volume.UnknownDeploy != 0, fmt.Sprint("the unknown deploy ", volume.UnknownDeploy))},
	}}, nil
}

type volumeChange func(
	c *client.Client, ctx context.Context, id, confirmation string, o client.WriteOptions,
) (*api.Changed, error)

// volumeAction returns an action on a volume. verb says what it did.
func volumeAction(name, label, verb string, change volumeChange, explain string) *action {
	return &action{name: name, operation: name + "-volume", label: label, explain: explain, danger: true,
		basis: volumeBasis,
		do: func(v *visit, in submission) (result, error) {
			_, err := change(v.Client, v.ctx(), v.query("volume"), in.subject.confirmation, in.options())
			return result{text: verb + " " + in.subject.Name + "."}, err
		}}
}

func reattachAction() *action {
	a := volumeAction("reattach", "Reattach", "Reattached", (*client.Client).ReattachVolume,
		"Restarts the instance on this volume, and abandons the volumes that it has got since.")
	a.basis = reattachBasis
	return a
}

// reattachBasis also has the volumes that the instance would give up.
func reattachBasis(v *visit, values url.Values) (subject, error) {
	s, err := volumeBasis(v, values)
	if err != nil {
		return s, err
	}
	volume := s.object.(*api.PersistentVolume)
	all, err := readAll(func(cursor string, limit int) (*api.Page[api.PersistentVolume], error) {
		return v.Volumes(v.ctx(), client.VolumeFilter{Job: volume.Job, Cursor: cursor, Limit: limit})
	})
	var replaced []string
	for _, other := range all {
		if volume.Abandoned && !other.Abandoned && other.Instance == volume.Instance {
			replaced = append(replaced, withRemark(other.ID, other.Describe()))
		}
	}
	s.Facts = append(s.Facts, fact{"Replaces", strings.Join(replaced, ", ")})
	return s, err
}

// chooseMachineAction reattaches a volume on one of the machines that have it.
func chooseMachineAction() *action {
	return &action{name: "choose", operation: "reattach-volume", label: "Choose a machine", danger: true,
		explain: "Uses the data on one machine from now on. Make sure that no task still runs on the others.",
		basis:   volumeBasis,
		fields: staticFields(
			field{Name: "host", Label: "Host name of the machine with the current data", Required: true}),
		do: func(v *visit, in submission) (result, error) {
			host := formName(in.Values, "host")
			if host == "" {
				return result{}, fieldError{"host", "enter one of the machines that have the volume"}
			}
			_, err := v.ReattachVolumeOn(v.ctx(), v.query("volume"), in.subject.confirmation, host, in.options())
			return result{text: "Chose the data on " + host + "."}, err
		}}
}
