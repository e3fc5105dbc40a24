package capacity

type instanceKey struct {
	job      string
	instance uint32
}

func (l *load) addVolumes(s *State) {
	if s.Volumes == nil {
		return
	}
	l.homes, l.volumeHosts = map[instanceKey]bool{}, map[string]bool{}
	for v := range s.Volumes {
		l.volumeHosts[v.Host] = true
		if v.IsAttached() && v.Orphaned == "" {
			l.homes[instanceKey{v.Job, v.Instance}] = true
		}
	}
}
