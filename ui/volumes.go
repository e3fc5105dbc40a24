package ui

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// volumeList is the data of the page of persistent volumes.
type volumeList struct {
	*api.Page[api.PersistentVolume]
	client.VolumeFilter
}

func (s *Server) addVolumePages() {
	s.addPage("/ui/volumes", "volumes", func(v *visit) (string, any, error) {
		f := client.VolumeFilter{Job: v.query("job"), Host: v.query("host"), Cursor: v.query("cursor"), Limit: 200}
		page, err := v.Volumes(v.ctx(), f)
		return "Volumes", volumeList{page, f}, err
	})
}
