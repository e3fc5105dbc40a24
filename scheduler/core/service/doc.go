// Package service describes a service from its records: the version, health and blocker of each instance, and the route
// of each task. Core, the API, attention, the autoscaler and the routers only format this description. So they agree
// with each other, and a standby agrees with the leader.
//
// Describe covers a whole service. It is made of InstanceOf, RouteOf and RoutingDeploy, which read no other tasks and
// allocate nothing, so that core can ask about one instance or task at each update.
//
// The package decides nothing: package reconcile starts and stops tasks. Why a task is pending is known only to
// placement, so a Blocker says no more than that it is.
package service
