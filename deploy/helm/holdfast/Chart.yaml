apiVersion: v2
name: holdfast
description: A Holdfast program, as one node with a volume or as a cluster on PostgreSQL
version: 0.1.0
appVersion: 0.1.0
