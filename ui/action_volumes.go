package ui

import (
	"context"
	"net/url"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func (s *Server) addVolumesActions() {
	s.addActions("/ui/volumes",
		volumeAction("abandon", "Abandon", "is abandoned", (*client.Client).AbandonVolume,
			"Stops the instance, and starts it with empty volumes, if possible on another agent. "+
				"The old data is kept, and you can reattach it."),
		volumeAction("reattach", "Reattach", "belongs to its instance again", (*client.Client).ReattachVolume,
			"Restarts the instance on this volume, and abandons the volumes that it has got since."),
		volumeAction("accept", "Accept", "is accepted", (*client.Client).AcceptVolume,
			"Starts the job's spec on data that a deploy has opened which the scheduler does not know of."),
		chooseMachineAction(),
		volumeAction("remove", "Remove", "is being removed", (*client.Client).RemoveVolume,
			"Destroys the volume with all its data. This cannot be undone."),
		volumeAction("forget", "Forget", "is forgotten", (*client.Client).ForgetVolume,
			"Drops the volume from the list without erasing it, since its machine is gone for good."))
}

type volumeChange func(*client.Client, context.Context, string, string, client.WriteOptions) (*api.Changed, error)

// volumeAction returns an action on the volume in the query. The API checks the typed confirmation.
func volumeAction(name, label, outcome string, change volumeChange, explain string) *action {
	return &action{name: name, operation: name + "-volume", label: label, explain: explain, danger: true,
		fields: func(v *visit) ([]field, error) {
			volume, err := v.Volume(v.ctx(), v.query("volume"))
			if err != nil {
				return nil, err
			}
			help := "This is " + volume.Describe() + "."
			return []field{{Name: "job", Label: "Type " + volume.Job + " to confirm", Required: true, Help: help}}, nil
		},
		do: func(v *visit, form url.Values) (string, string, error) {
			_, err := change(v.Client, v.ctx(), v.query("volume"), form.Get("job"), writeOptions())
			return "Volume " + v.query("volume") + " " + outcome + ".", "", err
		}}
}

// chooseMachineAction returns the action that reattaches a volume on one of the machines that have it.
func chooseMachineAction() *action {
	a := volumeAction("reattach", "Choose a machine", "", nil,
		"Uses the data on one machine from now on. Make sure that no task still runs on the others.")
	confirmation := a.fields
	a.name = "choose"
	a.fields = func(v *visit) ([]field, error) {
		fields, err := confirmation(v)
		host := field{Name: "host", Label: "Host name of the machine with the current data", Required: true}
		return append([]field{host}, fields...), err
	}
	a.do = func(v *visit, form url.Values) (string, string, error) {
		_, err := v.ReattachVolumeOn(v.ctx(), v.query("volume"), form.Get("job"), form.Get("host"), writeOptions())
		return "Volume " + v.query("volume") + " is on " + form.Get("host") + ".", "", err
	}
	return a
}
