export { moveTenant } from './move-tenant.ts';
export {
  isOutgoing,
  type MoveAnswer,
  type MoveFailure,
  type MoveOutcome,
  type MovePlan,
  type Mover,
  type MoveRequest,
  type MoveSide,
  type MoveStage,
} from './requests.ts';
export { abortMove } from './settle.ts';
