package ui

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// volumeList is the data of the page of persistent volumes.
type volumeList struct {
	list[api.PersistentVolume]
	client.VolumeFilter
}

func (s *Server) addVolumePages() {
	s.addPage("/ui/volumes", "volumes", func(v *visit) (string, any, error) {
		f := client.VolumeFilter{Job: v.query("job"), Host: v.query("host")}
		l, err := readPage(v, "cursor", 2*rowsPerPage,
			func(cursor string, limit int) (*api.Page[api.PersistentVolume], error) {
				f.Cursor, f.Limit = cursor, limit
				return v.Volumes(v.ctx(), f)
			})
		return "Volumes", volumeList{l, f}, err
	})
}
