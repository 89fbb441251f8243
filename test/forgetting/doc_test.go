// Package forgetting crosses every kind of lasting request, and every way in which it arrives, with
// every place that can forget it. Redis is among them only with the build tag external.
package forgetting
