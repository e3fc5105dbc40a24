package ui

func (s *Server) addClusterActions() {
	s.addActions("/ui", holdWorkAction(), resumeWorkAction(), releaseQuarantineAction())
}
