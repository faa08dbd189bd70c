apiVersion: v2
name: holdfast
description: A Holdfast program as one node, as replicas or as a cluster on PostgreSQL, with sidecars for KAR and Cloudstate
version: 0.10.0
appVersion: 0.10.0
