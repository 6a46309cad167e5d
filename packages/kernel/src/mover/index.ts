export { moveTenant } from './move-tenant.ts';
export { isOutgoing } from './requests.ts';
export type {
  MoveAnswer,
  MoveFailure,
  MoveOutcome,
  MovePlan,
  Mover,
  MoveRequest,
  MoveSide,
  MoveStage,
} from './requests.ts';
export { abortMove } from './settle.ts';
